core_sources += files(
  'gossip.cc',
  'reap.cc',
  'event_gossip.cc',
)
