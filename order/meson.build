# Ordered events and the KV store, which applications build on top of gossip.
order_sources = files(
  'anti_entropy.cc',
  'archive.cc',
  'optimistic.cc',
  'holdback_queue.cc',
  'holdback_queue_total.cc',
  'lww_map.cc',
  'kv_file_format.cc',
  'kv_messages.cc',
  'kv_replica.cc',
  'messages.cc',
  'stamper.cc',
  'publisher.cc',
  'sequencer.cc',
  'sequencer_recovery.cc',
  'token.cc',
)
order_lib = static_library('starling_order', order_sources, include_directories: root,
  dependencies: [core, openssl], override_options: simulated_options)
order = declare_dependency(link_with: order_lib, include_directories: root, dependencies: [core])
