core_sources += files(
  'gossip.cc',
)
