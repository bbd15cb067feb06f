core_sources += files(
  'flap_damping.cc',
  'host_failure.cc',
  'successors.cc',
  'gossip.cc',
  'quorum_probe.cc',
  'probe.cc',
  'reap.cc',
  'event_gossip.cc',
  'suspicion_timeout.cc',
  'liveness_dial.cc',
  'urgent.cc',
  'heartbeat.cc',
)
