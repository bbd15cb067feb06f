core_control_sources += files(
  'commands.cc',
  'events.cc',
  'explanation.cc',
  'log_reader.cc',
  'options.cc',
)
