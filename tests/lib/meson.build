lib_tests = files(
  'c/base_test.cc',
  'c/bursts_test.cc',
  'c/config_test.cc',
  'c/introspection_test.cc',
  'c/kv_test.cc',
  'c/member_list_test.cc',
  'c/memberlist_test.cc',
  'c/members_test.cc',
  'c/node_events_test.cc',
  'c/node_test.cc',
  'c/open_requests_test.cc',
  'c/options_test.cc',
  'c/ordering_test.cc',
  'c/pending_events_test.cc',
  'c/polled_test.cc',
  'c/requests_test.cc',
  'c/saved_state_test.cc',
  'c/shared_table_test.cc',
  'c/unread_events_test.cc',
)
test_programs += {
  'program': executable('lib_test', lib_tests, dependencies: [capi_static, test_support, alloc_counter, gtest]),
}
# A separate program, because it uses the shared library, and ThreadSanitizer needs its own operator new.
threads_tests = files('c/cells_test.cc', 'c/managed_test.cc', 'c/threads_test.cc')
test_programs += {
  'program': executable('threads_test', threads_tests, dependencies: [capi, gtest], include_directories: root),
}

# These use the library as installed. The lint suite runs without sanitizers, whose runtime Python cannot load.
test('capi_footprint', python, suite: 'lint',
  args: [files('c/footprint_test.py'), libstarling, executable('resident_memory', 'c/resident_memory.c', dependencies: capi)])
test('capi_install', python, suite: 'lint', timeout: 600, args: [files('c/install_test.py'), meson.project_build_root()])
foreach name : ['header', 'node', 'types']
  test('python_' + name, python, suite: 'lint', timeout: 600,
    args: ['-B', files('python' / name + '_test.py')], depends: [libstarling, starling_program],
    env: {'PYTHONPATH': meson.project_source_root() / 'lib/python', 'STARLING': starling_program.full_path(),
      'STARLING_LIB': libstarling.full_path()})
endforeach
