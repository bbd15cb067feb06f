kv_test = executable('kv_test',
  files(
    'kv_file_format_test.cc',
    'kv_messages_test.cc',
    'kv_replica_test.cc',
    'lww_map_test.cc',
  ),
  dependencies: [kv, test_support, gtest])
test('kv', kv_test, timeout: 300)
