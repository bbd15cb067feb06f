core_sources += files(
  'keys.cc',
)
