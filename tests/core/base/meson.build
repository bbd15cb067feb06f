threads = dependency('threads')
core_base_test = executable('core_base_test',
  files('arena_test.cc', 'bucket_test.cc', 'hash_test.cc', 'instant_column_test.cc', 'keystream_test.cc', 'ring_test.cc',
    'endpoint_test.cc', 'percentile_test.cc', 'rng_test.cc', 'short_bytes_test.cc', 'slab_test.cc', 'source_test.cc',
    'backoff_test.cc', 'bucket_array_test.cc', 'time_test.cc', 'token_bucket_test.cc', 'wheel_test.cc'),
  dependencies: [core, gtest, test_support, threads])
test('core_base', core_base_test, timeout: 120)
