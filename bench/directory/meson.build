# The load generator of bench/directory/run. The test runs the whole benchmark at a small size.
directory_zone = executable('directory_zone', 'zone.cc', dependencies: [agent])
test('directory_bench', files('run'), depends: [directory_zone, starling_program], timeout: 240,
  args: ['--build', meson.project_build_root(), '--cells=9', '--rows=300', '--seconds=1', '--rate=100', '--rounds=1'])
