core_control_sources += files(
  'engine.cc',
  'shard.cc',
  'memory_budget.cc',
)
