core_rounds_test = executable('core_rounds_test',
  files(
    'flap_damping_test.cc',
    'detection_test.cc',
    'host_failure_test.cc',
    'successors_test.cc',
    'gossip_test.cc',
    'quorum_probe_test.cc',
    'probe_test.cc',
    'reap_test.cc',
    'event_gossip_test.cc',
    'suspicion_timeout_test.cc',
    'urgent_test.cc',
    'heartbeat_test.cc',
    'liveness_dial_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_rounds', core_rounds_test, timeout: 300)
