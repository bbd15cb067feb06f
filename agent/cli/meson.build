# The programs generate their manual pages from the same tables as their help.
custom_target('man1', output: 'man1', command: [starling_program, 'man', '-dir', '@OUTPUT@'], depends: lab_program,
  install: true, install_dir: get_option('mandir'))

# Not in the program's directory, because bash requires the script to have the same name as the program.
foreach shell, target : {
    'bash': ['starling', 'bash-completion/completions'],
    'zsh': ['_starling', 'zsh/site-functions'],
    'fish': ['starling.fish', 'fish/vendor_completions.d'],
  }
  custom_target('completion-' + shell, output: target[0], capture: true,
    command: [starling_program, 'completion', shell], depends: lab_program,
    install: true, install_dir: get_option('datadir') / target[1])
endforeach
