core_control_sources += files(
  'stats.cc',
)
