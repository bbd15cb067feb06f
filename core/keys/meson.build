core_control_sources += files(
  'keys.cc',
)
