core_serf_test = executable('core_serf_test',
  files(
    'coalesce_test.cc',
    'coordinate_test.cc',
    'event_buffer_test.cc',
    'event_limits_test.cc',
    'intents_test.cc',
    'lamport_test.cc',
    'member_event_test.cc',
    'query_buffer_test.cc',
    'query_filter_test.cc',
    'serf_members_test.cc',
    'status_rules_test.cc',
    'stop_rule_test.cc',
    'tags_test.cc',
    'want_list_test.cc',
  ),
  dependencies: [core, test_support, gtest, json], cpp_args: test_arguments)
test('core_serf', core_serf_test)
