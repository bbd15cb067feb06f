core_direct_test = executable('core_direct_test',
  files(
    'direct_messages_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_direct', core_direct_test, timeout: 120)
