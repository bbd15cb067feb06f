wire_test_sources = files(
  'aead_openssl_test.cc',
  'aead_test.cc',
  'canonical_test.cc',
  'application_message_test.cc',
  'compound_test.cc',
  'crc_test.cc',
  'envelope_test.cc',
  'keyring_test.cc',
  'label_test.cc',
  'log_event_test.cc',
  'log_messages_test.cc',
  'lzw_test.cc',
  'messages_test.cc',
  'msgpack_test.cc',
  'ping_payload_test.cc',
  'push_pull_test.cc',
  'extension_test.cc',
  'serf_answers_test.cc',
  'serf_messages_test.cc',
  'serf_queries_test.cc',
  'serf_state_test.cc',
  'stamp_test.cc',
  'order_batch_test.cc',
  'digest_summary_test.cc',
  'sync_records_test.cc',
  'sync_test.cc',
  'tags_test.cc',
  'liveness_test.cc',
  'value_scanner_test.cc',
  'varint_test.cc',
  'vectors_test.cc',
)
if ipsec_mb.found()
  wire_test_sources += files('aead_ipsec_mb_test.cc')
endif
wire_test = executable('wire_test', wire_test_sources,
  dependencies: [wire, test_support, gtest, json], cpp_args: test_arguments)
test('wire', wire_test, timeout: 120)
