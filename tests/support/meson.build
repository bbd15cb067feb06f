# Shared by all tests: recorded vectors, JSON forms of messages, and an allocation counter.
test_support_lib = static_library('starling_test_support',
  files('alloc_counter.cc', 'message_json.cc', 'recorded_packet.cc', 'serf_json.cc', 'vectors.cc'),
  include_directories: root, dependencies: [wire, json], cpp_args: test_arguments)
test_support = declare_dependency(link_with: test_support_lib, dependencies: [wire, json])

# Complete engines without a network.
node_support_lib = static_library('starling_node_support',
  files('hand_node.cc', 'log_cluster.cc', 'lone_node.cc', 'scripted_cluster.cc', 'sharded_node.cc'),
  include_directories: root, dependencies: [core, test_support], cpp_args: test_arguments,
  override_options: simulated_options)
node_support = declare_dependency(link_with: node_support_lib, dependencies: [core, test_support])

# Two member tables and a simulated link, for anti-entropy tests.
sync_support_lib = static_library('starling_sync_support', files('member_bag.cc', 'sync_link.cc'),
  include_directories: root, dependencies: [core])
sync_support = declare_dependency(link_with: sync_support_lib, dependencies: [core])
