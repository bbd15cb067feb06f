core_sources += files(
  'direct_messages.cc',
)
