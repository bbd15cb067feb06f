# starling-lab, the program behind `starling lab`.
subdir('lab')
lab_commands_lib = static_library('starling_lab_commands', 'lab_command.cc',
  dependencies: [cli, lab])
lab_commands = declare_dependency(link_with: lab_commands_lib, dependencies: [cli, lab])
lab_program = executable('starling-lab', 'main.cc', dependencies: lab_commands, install: true)

# starling looks for starling-lab in its own directory.
run_command('ln', '-sf', '../tools/starling-lab', meson.project_build_root() / 'agent', check: true)
