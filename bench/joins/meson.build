# Runs the whole benchmark at a small size.
test('joins_bench', files('run'), depends: starling_program, timeout: 240,
  args: ['--builds', meson.project_build_root(), '--members=3000', '--seconds=0.5', '--timeout=120', '--rounds=1'])
