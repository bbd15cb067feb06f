swarm_sources = files(
  'scenario.cc',
  'agreement.cc',
  'bootstrap.cc',
  'faulty_transport.cc',
  'engine_plan.cc',
  'engine_pool.cc',
  'event_tally.cc',
  'scenario_step.cc',
  'population.cc',
  'report.cc',
  'controller.cc',
  'swarm.cc',
  'swarm_engine.cc',
  'swarm_options.cc',
  'timeline.cc',
  'timing.cc',
  'view.cc',
  'step_tracker.cc',
)
swarm_lib = static_library('starling_swarm', swarm_sources, include_directories: root,
  dependencies: [agent, sim_world])
swarm = declare_dependency(link_with: swarm_lib, include_directories: root,
  dependencies: [agent, sim_world])
