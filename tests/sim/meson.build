sim_test = executable('sim_test',
  'bounds_test.cc',
  'broadcast_checker_test.cc',
  'broadcast_workload_test.cc',
  'campaign_test.cc',
  'chaos_test.cc',
  'checkers_test.cc',
  'command_line_test.cc',
  'convergence_test.cc',
  'due_queue_test.cc',
  'event_gossip_test.cc',
  'event_order_test.cc',
  'faults_test.cc',
  'forger_test.cc',
  'hosted_members_test.cc',
  'machine_test.cc',
  'key_rotation_test.cc',
  'links_test.cc',
  'kv_workload_test.cc',
  'member_gossip_test.cc',
  'network_test.cc',
  'api_checker_test.cc',
  'application_sender_test.cc',
  'probe_test.cc',
  'process_test.cc',
  'query_checker_test.cc',
  'query_workload_test.cc',
  'report_test.cc',
  'sender_logs_test.cc',
  'serf_checker_test.cc',
  'replay_test.cc',
  'stalls_test.cc',
  'streamless_test.cc',
  'streams_test.cc',
  'summary_test.cc',
  'swim_checker_test.cc',
  'trace_test.cc',
  'violation_test.cc',
  'world_options_test.cc',
  'world_test.cc',
  dependencies: [sim, order, gtest, json])
test('sim', sim_test, timeout: 600)

sim_member_test = executable('sim_member_test', 'member_host_test.cc', dependencies: [sim_world, gtest])
test('sim_member', sim_member_test, timeout: 300)

sim_order_test = executable('sim_order_test',
  'memory_journal_test.cc',
  'order_checker_test.cc',
  'order_consumer_test.cc',
  'order_workload_test.cc',
  'ordering_host_test.cc',
  dependencies: [sim, gtest])
test('sim_order', sim_order_test, timeout: 300)

# A separate executable for the separate directory sim/lab.
lab_model_test = executable('lab_model_test',
  'lab/calendar_test.cc',
  'lab/engines_test.cc',
  'lab/experiment_test.cc',
  'lab/latency_test.cc',
  'lab/model_test.cc',
  'lab/model_tree_test.cc',
  'lab/theory_test.cc',
  'lab/tree_test.cc',
  'lab/walks_test.cc',
  'lab/wire_sizes_test.cc',
  dependencies: [sim, gtest])
test('lab_model', lab_model_test, timeout: 120)

# A separate executable for the separate directory sim/matrix.
matrix_test = executable('matrix_test',
  'matrix/cluster_test.cc',
  'matrix/goals_test.cc',
  'matrix/options_test.cc',
  'matrix/output_test.cc',
  'matrix/runner_test.cc',
  'matrix/scenarios_test.cc',
  'matrix/traffic_test.cc',
  dependencies: [sim, gtest, json])
test('matrix', matrix_test, timeout: 600)

# A separate executable for the separate directory sim/fleet.
sim_fleet_test = executable('sim_fleet_test',
  'fleet/campaign_test.cc',
  'fleet/checker_test.cc',
  'fleet/cluster_test.cc',
  'fleet/layout_test.cc',
  'fleet/meter_test.cc',
  'fleet/options_test.cc',
  dependencies: [fleet_campaigns, gtest])
test('sim_fleet', sim_fleet_test, timeout: 600)

# A fixed campaign in which every kind of fault and behavior must occur. Builds with sanitizers run only its first
# seeds.
whole = get_option('b_sanitize') == 'none'
test('sim_smoke', starling_sim, timeout: 300,
  args: ['--first', '1', '--quiet', '--seeds'] + (whole ? ['80', '--demand-all'] : ['30']))
# Short runs of the broadcast workload, with 1 to 8 shards per node.
test('sim_smoke_broadcast', starling_sim, timeout: 300,
  args: ['--first', '1', '--quiet', '--broadcast', '--short', '--seeds', whole ? '100' : '30'])
# A shorter campaign with several shards per node.
test('sim_smoke_shards', starling_sim, timeout: 300,
  args: ['--first', '101', '--quiet', '--shards', '3', '--seeds', whole ? '25' : '10'])
# A separate process, because memory that other tests have freed would lower the measurement.
test('sim_resident_memory',
  executable('resident_memory_test', 'resident_memory_test.cc', dependencies: [sim_world, gtest]), timeout: 300)
