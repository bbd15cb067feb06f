core_sources += files(
  'stats.cc',
)
