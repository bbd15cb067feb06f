core_control_sources += files(
  'answerable_queries.cc',
  'open_queries.cc',
  'protocol.cc',
  'query.cc',
)
