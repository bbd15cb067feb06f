core_rounds_test = executable('core_rounds_test',
  files(
    'comeback_test.cc',
    'detection_test.cc',
    'fallen_test.cc',
    'followers_test.cc',
    'gossip_test.cc',
    'jury_test.cc',
    'probe_test.cc',
    'reap_test.cc',
    'rumours_test.cc',
    'suspicions_test.cc',
    'urgent_test.cc',
    'watch_test.cc',
    'tethers_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_rounds', core_rounds_test, timeout: 300)
