core_sources += files(
  'packets_in.cc',
  'shard_impl.cc',
  'shard_messages_in.cc',
  'user_event_queue.cc',
  'user_messages.cc',
)
core_control_sources += files(
  'commands_in.cc',
  'components.cc',
  'explain.cc',
)
