# Judges what members were told in total order, in tests and from the lines of real agents.
order_rules_lib = static_library('starling_order_rules', 'order_checker.cc', 'order_lines.cc',
  include_directories: root, dependencies: [dependency('nlohmann_json')])
order_rules = declare_dependency(link_with: order_rules_lib, include_directories: root)

sim_sources = files(
  'bounds.cc',
  'campaign.cc',
  'chaos.cc',
  'checkers.cc',
  'command_line.cc',
  'convergence.cc',
  'faults.cc',
  'forger.cc',
  'guests.cc',
  'host.cc',
  'key_rotation.cc',
  'links.cc',
  'map_talk.cc',
  'network.cc',
  'ordered_talk.cc',
  'owner_checker.cc',
  'owner_post.cc',
  'probe.cc',
  'process.cc',
  'query_checker.cc',
  'questions.cc',
  'report.cc',
  'serf_checker.cc',
  'stalls.cc',
  'streams.cc',
  'summary.cc',
  'swim_checker.cc',
  'total_talk.cc',
  'trace.cc',
  'violation.cc',
  'weak_links.cc',
  'world.cc',
  'lab/engines.cc',
  'lab/experiment.cc',
  'lab/latency.cc',
  'lab/model.cc',
  'lab/theory.cc',
  'lab/wire_sizes.cc',
)
sim_lib = static_library('starling_sim_parts', sim_sources, include_directories: root,
  dependencies: [core, order, order_rules], override_options: simulated_options)
sim = declare_dependency(link_with: sim_lib, include_directories: root,
  dependencies: [core, order, order_rules])

# Not a part of starling itself: the program behind scripts/sim.
starling_sim = executable('starling_sim', 'main.cc', dependencies: [sim])

# The same judge for the lines of real agents.
order_check = executable('order_check', 'order_check.cc', dependencies: [order_rules])
