core_sources += files(
  'coordinate.cc',
  'event_buffer.cc',
  'intents.cc',
  'serf_members.cc',
  'tags.cc',
)
core_control_sources += files(
  'coalesce.cc',
  'event_limits.cc',
  'query_buffer.cc',
  'query_filter.cc',
  'stop_rule.cc',
  'want_list.cc',
)
