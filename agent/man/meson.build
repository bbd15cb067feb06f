# The programs generate their manual pages from the same tables as their help.
custom_target('man1', output: 'man1', command: [starling_program, 'man', '-dir', '@OUTPUT@'], depends: lab_program,
  install: true, install_dir: get_option('mandir'))
