core_sources += files(
  'alive.cc',
  'dead.cc',
  'lamport_order.cc',
  'status.cc',
  'suspect.cc',
  'user_events.cc',
)
