core_digest_test = executable('core_digest_test',
  files('responder_test.cc', 'coded_symbol_sender_test.cc', 'delivery_test.cc', 'digest_sum_test.cc',
    'digest_table_test.cc', 'exchange_test.cc', 'range_stream_test.cc', 'range_window_test.cc', 'rateless_test.cc',
    'kernels_test.cc', 'record_sender_test.cc', 'symbol_test.cc'),
  dependencies: [core, gtest, sync_support, test_support], cpp_args: test_arguments)
test('core_digest', core_digest_test, timeout: 300)
