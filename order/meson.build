# Order and shared data, made by the owners of engines on top of gossip.
order_sources = files(
  'anti_entropy.cc',
  'archive.cc',
  'early.cc',
  'inbox.cc',
  'inbox_total.cc',
  'map.cc',
  'map_file.cc',
  'map_notes.cc',
  'map_sync.cc',
  'notes.cc',
  'outbox.cc',
  'publisher.cc',
  'sequencer.cc',
  'sequencer_start.cc',
  'token.cc',
)
order_lib = static_library('starling_order', order_sources, include_directories: root,
  dependencies: [core, openssl], override_options: simulated_options)
order = declare_dependency(link_with: order_lib, include_directories: root, dependencies: [core])
