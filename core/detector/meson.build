core_sources += files(
  'detector.cc',
  'heartbeat.cc',
  'messages.cc',
  'path.cc',
  'probe.cc',
  'probe_index.cc',
  'quorum_probe.cc',
  'quorum_round.cc',
  'state.cc',
  'suspicion_timeout.cc',
  'urgent.cc',
)
core_control_sources += files(
  'deaths.cc',
  'host_failure.cc',
  'liveness_accept.cc',
  'liveness_dial.cc',
  'successors.cc',
  'voter_table.cc',
  'voters.cc',
)
