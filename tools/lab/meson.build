lab_sources = files(
  'check.cc',
  'lab.cc',
  'lab_options.cc',
  'report.cc',
  'runs.cc',
  'table.cc',
)
lab_lib = static_library('starling_lab', lab_sources, include_directories: root,
  dependencies: [agent, sim_world])
lab = declare_dependency(link_with: lab_lib, include_directories: root,
  dependencies: [agent, sim_world])
