cells_test = executable('cells_test',
  'channels_test.cc',
  'event_relay_test.cc',
  'feed_server_test.cc',
  'messages_test.cc',
  'node_test.cc',
  'topology_test.cc',
  'view_test.cc',
  dependencies: [fleet_campaigns, gtest], cpp_args: test_arguments)
test('cells', cells_test, timeout: 300)
