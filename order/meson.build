# Ordered events, which applications build on top of gossip.
order_sources = files(
  'api.cc',
  'archive.cc',
  'client.cc',
  'connection.cc',
  'cursor.cc',
  'directory.cc',
  'election.cc',
  'holdback_queue.cc',
  'local_log.cc',
  'messages.cc',
  'ordering.cc',
  'publisher.cc',
  'sequencer.cc',
  'state.cc',
  'subscriber.cc',
  'token.cc',
)
order_sources += order_sources.length() % unity_size == 0 ? unity_padding : []
order_lib = static_library('starling_order', order_sources, include_directories: root,
  dependencies: [core, openssl], cpp_args: engine_arguments, override_options: simulated_options)
order = declare_dependency(link_with: order_lib, include_directories: root, dependencies: [core])
