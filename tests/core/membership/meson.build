core_membership_test = executable('core_membership_test',
  files(
    'address_claims_test.cc',
    'alive_test.cc',
    'dead_test.cc',
    'eviction_test.cc',
    'hosting_test.cc',
    'incarnation_test.cc',
    'leave_test.cc',
    'member_fetch_test.cc',
    'membership_test.cc',
    'reap_test.cc',
    'remove_test.cc',
    'status_test.cc',
    'suspect_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_membership', core_membership_test, timeout: 300)
