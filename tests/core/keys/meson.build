core_keys_test = executable('core_keys_test',
  files(
    'keys_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_keys', core_keys_test, timeout: 120)
