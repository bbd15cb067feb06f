capi_test = executable('capi_test', files('shared_table_test.cc', 'starling_test.cc', 'user_events_test.cc'),
  dependencies: [capi, core, test_support, gtest], cpp_args: test_arguments)
test('capi', capi_test, timeout: 120)
# A separate executable, to keep the ThreadSanitizer build small.
test('capi_threads', executable('threads_test', files('threads_test.cc'), dependencies: [capi, gtest],
  include_directories: root), timeout: 120)
# These tests use the library as installed, without sanitizers.
test('capi_ctypes', import('python').find_installation('python3'), suite: 'lint',
  args: [files('two_members.py'), libstarling.get_shared_lib()])
test('capi_footprint', import('python').find_installation('python3'), suite: 'lint',
  args: [files('footprint_test.py'), libstarling.get_shared_lib(), get_option('optimization')])
test('capi_install', import('python').find_installation('python3'), suite: 'lint', timeout: 600,
  args: [files('install_test.py'), meson.project_build_root()])
