# The duties of a member above the engine. The agent, the C library and the simulator drive it.
member_sources = files(
  'base/address_text.cc',
  'base/durations.cc',
  'base/format.cc',
  'base/go_text.cc',
  'base/tag_expression.cc',
  'commands/command_error.cc',
  'commands/command_queue.cc',
  'commands/event_queue.cc',
  'commands/gate.cc',
  'commands/timers.cc',
  'conflict/name_conflict.cc',
  'direct/direct_dispatcher.cc',
  'direct/path_responder.cc',
  'direct/reassembly.cc',
  'join/auto_rejoin.cc',
  'join/join_monitor.cc',
  'join/joiner.cc',
  'join/retry_join.cc',
  'keys/key_change.cc',
  'keys/key_manager.cc',
  'log/level.cc',
  'log/limiter.cc',
  'log/trace_log.cc',
  'member.cc',
  'mirror/mirror.cc',
  'mirror/tag_sets.cc',
  'mirror/tag_text.cc',
  'policy/policy.cc',
  'policy/signed_command.cc',
  'policy/signed_entry.cc',
  'policy/verifier.cc',
  'query/pending_responses.cc',
  'query/query_filters.cc',
  'query/query_manager.cc',
)
member_sources += member_sources.length() % unity_size == 0 ? unity_padding : []
member_lib = static_library('starling_member', member_sources, include_directories: root,
  dependencies: [core], cpp_args: engine_arguments)
member = declare_dependency(link_with: member_lib, include_directories: root, dependencies: [core])

member_services_sources = files('services/kv_service.cc', 'services/order_policy.cc', 'services/order_service.cc')
# Not a unity build, so that a static link of one service omits the other.
member_services_lib = static_library('starling_member_services', member_services_sources,
  dependencies: [member, kv, order], cpp_args: engine_arguments, override_options: ['unity=off'])
member_services = declare_dependency(link_with: member_services_lib, dependencies: [member, kv, order])
