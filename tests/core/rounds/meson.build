core_rounds_test = executable('core_rounds_test',
  files(
    'gossip_test.cc',
    'reap_test.cc',
    'event_gossip_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_rounds', core_rounds_test, timeout: 300)
