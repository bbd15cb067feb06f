inspect_lib = static_library('starling_inspect',
  'client.cc',
  'inspector.cc',
  'output.cc',
  'report.cc',
  'response.cc',
  'site.cc',
  include_directories: root, dependencies: [agent, decode])
inspect = declare_dependency(link_with: inspect_lib, include_directories: root, dependencies: [agent, decode])
