core_sources += files(
  'deaths.cc',
  'detector.cc',
  'heartbeat.cc',
  'host_failure.cc',
  'messages.cc',
  'path.cc',
  'probe.cc',
  'probe_index.cc',
  'quorum_probe.cc',
  'quorum_round.cc',
  'state.cc',
  'suspicion_timeout.cc',
  'urgent.cc',
  'voter_table.cc',
  'voters.cc',
)
core_control_sources += files('liveness_accept.cc', 'liveness_dial.cc', 'successors.cc')
