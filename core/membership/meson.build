core_sources += files(
  'alive.cc',
  'dead.cc',
  'eviction.cc',
  'hosting.cc',
  'incarnation.cc',
  'leave.cc',
  'member_fetch.cc',
  'membership.cc',
  'reap.cc',
  'remove.cc',
  'status.cc',
  'suspect.cc',
)
