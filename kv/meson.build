# The KV store, which applications build on top of sender logs and direct messages.
kv_sources = files(
  'kv_file_format.cc',
  'kv_messages.cc',
  'kv_replica.cc',
  'lww_map.cc',
)
kv_sources += kv_sources.length() % unity_size == 0 ? unity_padding : []
kv_lib = static_library('starling_kv', kv_sources, include_directories: root,
  dependencies: [core], cpp_args: engine_arguments, override_options: simulated_options)
kv = declare_dependency(link_with: kv_lib, include_directories: root, dependencies: [core])
