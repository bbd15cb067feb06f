capi_test = executable('capi_test', files('shared_table_test.cc', 'starling_test.cc'),
  dependencies: [capi, core, test_support, gtest], cpp_args: test_arguments)
test('capi', capi_test, timeout: 120)
# A program of its own, so that little is built for the thread sanitizer.
test('capi_threads', executable('threads_test', files('threads_test.cc'), dependencies: [capi, gtest],
  include_directories: root), timeout: 120)
# These take the library as it is installed, without sanitizers.
test('capi_ctypes', import('python').find_installation('python3'), suite: 'lint',
  args: [files('two_members.py'), libstarling.get_shared_lib()])
test('capi_figures', import('python').find_installation('python3'), suite: 'lint',
  args: [files('footprint_test.py'), libstarling.get_shared_lib(), get_option('optimization')])
test('capi_install', import('python').find_installation('python3'), suite: 'lint', timeout: 120,
  args: [files('install_test.py'), meson.project_build_root(), files('../../examples/appliance.c')])
