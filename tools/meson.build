# starling-lab, the program behind `starling lab` and `starling swarm`.
subdir('swarm')
subdir('lab')
lab_commands_lib = static_library('starling_lab_commands', 'lab_command.cc', 'swarm_command.cc',
  dependencies: [cli, lab, swarm])
lab_commands = declare_dependency(link_with: lab_commands_lib, dependencies: [cli, lab, swarm])
lab_program = executable('starling-lab', 'main.cc', dependencies: lab_commands, link_depends: dpdk_module,
  install: true)

# starling looks for starling-lab in its own directory, and starling-lab for the DPDK module in its own.
run_command('ln', '-sf', '../tools/starling-lab', meson.project_build_root() / 'agent', check: true)
if libdpdk.found()
  run_command('ln', '-sf', '../agent/libstarling_dpdk.so', meson.current_build_dir(), check: true)
endif
