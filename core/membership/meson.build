core_sources += files(
  'alive.cc',
  'dead.cc',
  'incarnation.cc',
  'member_fetch.cc',
  'membership.cc',
  'status.cc',
  'suspect.cc',
)
core_control_sources += files(
  'address_claims.cc',
  'eviction.cc',
  'hosting.cc',
  'leave.cc',
  'reap.cc',
  'remove.cc',
)
