core_control_sources += files(
  'event_fetch.cc',
  'event_gossip.cc',
  'event_repair.cc',
  'event_trace.cc',
  'lamport_order.cc',
  'rounds.cc',
  'user_events.cc',
)
