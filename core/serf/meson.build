core_sources += files(
  'coalesce.cc',
  'coordinate.cc',
  'event_buffer.cc',
  'event_limits.cc',
  'intents.cc',
  'query_buffer.cc',
  'query_filter.cc',
  'serf_members.cc',
  'stop_rule.cc',
  'tags.cc',
  'want_list.cc',
)
