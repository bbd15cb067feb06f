core_stats_test = executable('core_stats_test',
  files(
    'stats_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_stats', core_stats_test, timeout: 120)
