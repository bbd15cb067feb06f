# The KV store, which applications build on top of sender logs and direct messages.
kv_lib = static_library('starling_kv',
  files(
    'kv_file_format.cc',
    'kv_messages.cc',
    'kv_replica.cc',
    'lww_map.cc',
  ), include_directories: root, dependencies: [core], override_options: simulated_options)
kv = declare_dependency(link_with: kv_lib, include_directories: root, dependencies: [core])
