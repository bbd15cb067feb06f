core_control_sources += files(
  'compress_reader.cc',
  'inbound.cc',
  'message_reader.cc',
)
