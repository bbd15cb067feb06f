core_event_gossip_test = executable('core_event_gossip_test',
  files(
    'event_fetch_test.cc',
    'event_gossip_test.cc',
    'event_repair_test.cc',
    'event_trace_test.cc',
    'lamport_order_test.cc',
    'rounds_test.cc',
    'user_events_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_event_gossip', core_event_gossip_test, timeout: 300)
