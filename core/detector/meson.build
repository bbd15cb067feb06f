core_sources += files(
  'detector.cc',
  'heartbeat.cc',
  'messages.cc',
  'path.cc',
  'probe.cc',
  'probe_index.cc',
  'quorum_probe.cc',
  'state.cc',
  'urgent.cc',
)
core_control_sources += files(
  'deaths.cc',
  'host_failure.cc',
  'liveness_accept.cc',
  'liveness_dial.cc',
  'quorum_round.cc',
  'successors.cc',
  'suspicion_timeout.cc',
  'voter_table.cc',
  'voters.cc',
)
