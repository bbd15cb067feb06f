# Runs the whole benchmark at a small size.
test('gateways_bench', files('run'), depends: starling_program, timeout: 240,
  args: ['--build', meson.project_build_root(), '--members=2000', '--gateways=3', '--shards=2', '--seconds=0.5', '--rounds=1'])
