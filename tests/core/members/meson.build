core_members_test = executable('core_members_test',
  files(
    'alive_test.cc',
    'dead_test.cc',
    'lamport_order_test.cc',
    'status_test.cc',
    'suspect_test.cc',
    'user_events_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_members', core_members_test, timeout: 120)
