core_gossip_test = executable('core_gossip_test',
  files(
    'gossip_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_gossip', core_gossip_test, timeout: 300)
