core_messaging_test = executable('core_messaging_test',
  files('delegate_test.cc', 'inbox_test.cc', 'messaging_test.cc', 'payload_pool_test.cc', 'sender_test.cc'),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_messaging', core_messaging_test, timeout: 120)
