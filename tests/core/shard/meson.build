core_shard_test = executable('core_shard_test',
  files(
    'commands_in_test.cc',
    'components_test.cc',
    'explain_test.cc',
    'packets_in_test.cc',
    'shard_impl_test.cc',
    'shard_messages_in_test.cc',
    'untrusted_senders_test.cc',
    'user_event_queue_test.cc',
    'user_messages_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_shard', core_shard_test, timeout: 120)
