core_api_test = executable('core_api_test',
  files(
    'commands_test.cc',
    'events_test.cc',
    'explanation_test.cc',
    'log_reader_test.cc', 'options_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_api', core_api_test, timeout: 120)
