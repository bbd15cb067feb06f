# The simulated cluster and the lab's models. starling-lab links this part too.
world_sources = files(
  'bounds.cc',
  'checkers.cc',
  'convergence.cc',
  'due_queue.cc',
  'forger.cc',
  'hosted_members.cc',
  'machine.cc',
  'member_host.cc',
  'key_rotation.cc',
  'links.cc',
  'network.cc',
  'api_checker.cc',
  'probe.cc',
  'process.cc',
  'query_checker.cc',
  'report.cc',
  'serf_checker.cc',
  'streams.cc',
  'summary.cc',
  'swim_checker.cc',
  'trace.cc',
  'violation.cc',
  'world.cc',
  'world_options.cc',
  'lab/engines.cc',
  'lab/experiment.cc',
  'lab/latency.cc',
  'lab/model.cc',
  'lab/theory.cc',
  'lab/tree.cc',
  'lab/wire_sizes.cc',
)
world_lib = static_library('starling_world', world_sources, include_directories: root,
  dependencies: [member], override_options: simulated_options)
sim_world = declare_dependency(link_with: world_lib, include_directories: root, dependencies: [member])

# Campaigns and experiments that drive the simulated cluster.
campaign_sources = files(
  'broadcast_checker.cc',
  'broadcast_workload.cc',
  'campaign.cc',
  'chaos.cc',
  'command_line.cc',
  'faults.cc',
  'kv_workload.cc',
  'application_sender.cc',
  'query_workload.cc',
  'replay.cc',
  'stalls.cc',
  'memory_journal.cc',
  'order_checker.cc',
  'order_consumer.cc',
  'order_workload.cc',
  'ordering_host.cc',
  'fleet/layout.cc',
  'fleet/options.cc',
  'matrix/cluster.cc',
  'matrix/goals.cc',
  'matrix/options.cc',
  'matrix/output.cc',
  'matrix/runner.cc',
  'matrix/scenarios.cc',
  'matrix/traffic.cc',
)
campaigns_lib = static_library('starling_campaigns', campaign_sources, include_directories: root,
  dependencies: [sim_world, kv, order], override_options: simulated_options)
sim = declare_dependency(link_with: campaigns_lib, include_directories: root,
  dependencies: [sim_world, kv, order])

# The campaigns of `starling_sim --fleet`.
fleet_campaigns_lib = static_library('starling_fleet_campaigns',
  files('fleet/campaign.cc', 'fleet/checker.cc', 'fleet/cluster.cc', 'fleet/meter.cc'),
  dependencies: [sim, fleet], override_options: simulated_options)
fleet_campaigns = declare_dependency(link_with: fleet_campaigns_lib, dependencies: [sim, fleet])

# The program behind scripts/sim. It is not part of starling itself.
starling_sim = executable('starling_sim', 'main.cc', dependencies: [fleet_campaigns])
