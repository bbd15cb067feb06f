core_sources += files(
  'broadcast.cc',
  'cookie.cc',
  'digest_state.cc',
  'freshness.cc',
  'hosted.cc',
  'local_health.cc',
  'member_announce.cc',
  'overload.cc',
  'reporter.cc',
  'route.cc',
  'row_digest.cc',
  'send.cc',
  'shard_queues.cc',
  'shard_state.cc',
  'urgent_queue.cc',
)
core_control_sources += files(
  'shard_requests.cc',
)
