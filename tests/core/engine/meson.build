core_engine_test = executable('core_engine_test',
  files('engine_test.cc', 'shard_test.cc', 'memory_budget_test.cc'),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_engine', core_engine_test)
