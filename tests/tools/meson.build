lab_test = executable('lab_test',
  'lab/check_test.cc',
  'lab/lab_options_test.cc',
  'lab/lab_test.cc',
  'lab/report_test.cc',
  'lab/runs_test.cc',
  'lab/table_test.cc',
  'lab_command_test.cc',
  'swarm_command_test.cc',
  dependencies: [lab_commands, gtest, json], cpp_args: test_arguments)
test('lab', lab_test, timeout: 300)

# A separate executable, because multithreaded swarms are slow to run.
swarm_test_sources = files(
  'swarm/scenario_test.cc',
  'swarm/agreement_test.cc',
  'swarm/bootstrap_test.cc',
  'swarm/faulty_transport_test.cc',
  'swarm/engine_plan_test.cc',
  'swarm/engine_pool_test.cc',
  'swarm/event_tally_test.cc',
  'swarm/scenario_step_test.cc',
  'swarm/population_test.cc',
  'swarm/report_test.cc',
  'swarm/controller_test.cc',
  'swarm/swarm_engine_test.cc',
  'swarm/swarm_options_test.cc',
  'swarm/swarm_test.cc',
  'swarm/timeline_test.cc',
  'swarm/timing_test.cc',
  'swarm/view_test.cc',
  'swarm/step_tracker_test.cc',
)
swarm_test = executable('swarm_test', swarm_test_sources, dependencies: [swarm, gtest, json],
  cpp_args: test_arguments)
test('swarm', swarm_test, timeout: 300)

test('lab_program', import('python').find_installation('python3'), timeout: 300,
  args: [files('program_test.py'), starling_program, lab_program])
