journals_test = executable('journals_test',
  files(
    'etcd_messages_test.cc',
    'file_store_test.cc',
    'journal_thread_test.cc',
    'kill_test.cc',
    'record_chain_test.cc',
    'segment_test.cc',
  ),
  dependencies: [journals, order, gtest])
test('journals', journals_test, timeout: 120)

# Starts three etcd servers, if they are installed.
order_etcd_test = executable('order_etcd_test',
  files('etcd_client_test.cc', 'etcd_store_test.cc', 'grpc_connection_test.cc'),
  dependencies: [journals, gtest])
test('order_etcd', order_etcd_test, timeout: 300)
