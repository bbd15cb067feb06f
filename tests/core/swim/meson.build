core_swim_test = executable('core_swim_test',
  files('admission_test.cc', 'awareness_test.cc', 'bucket_lists_test.cc', 'detect_time_test.cc', 'dissemination_test.cc',
    'known_alives_test.cc', 'member_table_test.cc', 'meta_store_test.cc', 'name_index_test.cc',
    'peer_list_test.cc', 'recent_targets_test.cc', 'rules_test.cc', 'scaling_test.cc', 'slot_set_test.cc',
    'suspicion_test.cc', 'versions_test.cc'),
  dependencies: [core, gtest, test_support], cpp_args: test_arguments)
test('core_swim', core_swim_test, timeout: 120)
