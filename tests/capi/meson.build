capi_test = executable('capi_test', files(
    'base_test.cc',
    'config_test.cc',
    'introspection_test.cc',
    'kv_test.cc',
    'member_list_test.cc',
    'memberlist_test.cc',
    'members_test.cc',
    'node_test.cc',
    'node_events_test.cc',
    'open_requests_test.cc',
    'options_test.cc',
    'ordering_test.cc',
    'pending_events_test.cc',
    'polled_test.cc',
    'requests_test.cc',
    'saved_state_test.cc',
    'shared_table_test.cc',
  ),
  dependencies: [capi_static, core, test_support, gtest], cpp_args: test_arguments)
test('capi', capi_test, timeout: 120)
# A separate executable, to keep the ThreadSanitizer build small.
test('capi_threads', executable('threads_test', files('managed_test.cc', 'threads_test.cc'),
  dependencies: [capi, gtest],
  include_directories: root), timeout: 120)
# These tests use the library as installed, without sanitizers.
test('capi_footprint', import('python').find_installation('python3'), suite: 'lint',
  args: [files('footprint_test.py'), libstarling.get_shared_lib(), get_option('optimization'),
    executable('resident_memory', 'resident_memory.c', dependencies: capi)])
test('capi_install', import('python').find_installation('python3'), suite: 'lint', timeout: 600,
  args: [files('install_test.py'), meson.project_build_root()])
