core_query_test = executable('core_query_test',
  files(
    'answerable_queries_test.cc',
    'asked_test.cc',
    'open_queries_test.cc',
    'protocol_test.cc',
    'query_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_query', core_query_test, timeout: 120)
