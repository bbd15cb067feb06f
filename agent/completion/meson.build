# A separate directory, because bash requires the script to have the same name as the program.
foreach shell, target : {
    'bash': ['starling', 'bash-completion/completions'],
    'zsh': ['_starling', 'zsh/site-functions'],
    'fish': ['starling.fish', 'fish/vendor_completions.d'],
  }
  custom_target('completion-' + shell, output: target[0], capture: true,
    command: [starling_program, 'completion', shell], depends: lab_program,
    install: true, install_dir: get_option('datadir') / target[1])
endforeach
