lab_test = executable('lab_test',
  'lab/check_test.cc',
  'lab/lab_options_test.cc',
  'lab/lab_test.cc',
  'lab/report_test.cc',
  'lab/runs_test.cc',
  'lab/table_test.cc',
  'lab_command_test.cc',
  dependencies: [lab_commands, gtest, json], cpp_args: test_arguments)
test('lab', lab_test, timeout: 300)

test('lab_program', import('python').find_installation('python3'), timeout: 300,
  args: [files('program_test.py'), starling_program, lab_program])
