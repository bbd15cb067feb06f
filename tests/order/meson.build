order_test = executable('order_test',
  files(
    'api_test.cc',
    'archive_test.cc',
    'client_test.cc',
    'connection_test.cc',
    'cursor_test.cc',
    'directory_test.cc',
    'election_test.cc',
    'holdback_queue_test.cc',
    'local_log_test.cc',
    'messages_test.cc',
    'ordering_test.cc',
    'publisher_test.cc',
    'sequencer_test.cc',
    'state_test.cc',
    'subscriber_test.cc',
    'token_test.cc',
  ),
  dependencies: [order, test_support, gtest])
test('order', order_test, timeout: 300)
subdir('journals')
