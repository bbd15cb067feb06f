# The packet path: probes, membership updates and sender logs.
core_sources = files()
# Everything else. It is a separate library so that libstarling can optimize it for size.
core_control_sources = files()
subdir('base')
subdir('swim')
subdir('digest')
subdir('serf')
subdir('stream')
subdir('api')
subdir('node')
subdir('coordinates')
subdir('gossip')
subdir('membership')
subdir('event_gossip')
subdir('sync')
subdir('direct')
subdir('keys')
subdir('query')
subdir('stats')
subdir('detector')
subdir('events')
subdir('messaging')
subdir('shard')
subdir('engine')
core_sources += core_sources.length() % unity_size == 0 ? unity_padding : []
core_lib = static_library('starling_core', core_sources, include_directories: root,
  dependencies: [wire, xxhash], cpp_args: engine_arguments, override_options: simulated_options)
core_control_sources += core_control_sources.length() % unity_size == 0 ? unity_padding : []
core_control_lib = static_library('starling_core_control', core_control_sources, include_directories: root,
  dependencies: [wire, xxhash], cpp_args: engine_arguments, override_options: simulated_options)
core = declare_dependency(link_with: [core_lib, core_control_lib], include_directories: root,
  dependencies: [wire, xxhash])
