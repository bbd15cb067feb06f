# Loaded when a capture is read; see capture.cc.
pcap = dependency('libpcap').partial_dependency(compile_args: true, includes: true)
agent_json = dependency('nlohmann_json')

decode_sources = files(
  'capture.cc',
  'decoder.cc',
  'frames.cc',
  'log_json.cc',
  'message_json.cc',
  'serf_json.cc',
  'suspicion_summary.cc',
  'tcp_flows.cc',
  'values.cc',
)
decode_lib = static_library('starling_decode', decode_sources, include_directories: root,
  dependencies: [agent, pcap, agent_json])
decode = declare_dependency(link_with: decode_lib, include_directories: root,
  dependencies: [agent, pcap, agent_json])
