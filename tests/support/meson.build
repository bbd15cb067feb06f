# Shared by the tests: recorded vectors, JSON forms of messages, and complete engines without a network.
support_sources = files(
  'hand_node.cc',
  'log_cluster.cc',
  'lone_node.cc',
  'message_json.cc',
  'recorded_packet.cc',
  'scripted_cluster.cc',
  'serf_json.cc',
  'sharded_node.cc',
  'vectors.cc',
)
test_support = declare_dependency(dependencies: [core, json],
  link_with: static_library('starling_test_support', support_sources, dependencies: [core, json],
    cpp_args: test_arguments, override_options: simulated_options))
# Replaces operator new in each program that links it.
alloc_counter = declare_dependency(
  link_with: static_library('starling_alloc_counter', 'alloc_counter.cc', include_directories: root))
