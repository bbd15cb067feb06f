core_sources += files(
  'commands_in.cc',
  'explain.cc',
  'hosting.cc',
  'leave.cc',
  'shard_messages_in.cc',
  'packets_in.cc',
  'queries.cc',
  'rekey.cc',
  'shard_impl.cc',
  'stats.cc',
  'user_event_queue.cc',
  'user_messages.cc',
)
