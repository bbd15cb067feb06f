# What scripts can see of STYLE.md, and that those scripts see it. None of them waits for anything: their time limits are for a
# busy machine, which may take ten times as long.
scripts = meson.project_source_root() / 'scripts'
python = import('python').find_installation('python3')

test('floors', python, args: [scripts / 'checks/floors.py'], suite: 'house', timeout: 300)
test('tidy', python, args: [scripts / 'checks/tidy.py'], suite: 'house', timeout: 300)
test('pages', python, args: [scripts / 'checks/pages.py'], suite: 'house', timeout: 300)
test('picture', python, args: [scripts / 'plot-beside-serf', '--check'], suite: 'house', timeout: 300)
test('format', find_program(scripts / 'format'), args: ['--check'], suite: 'house', timeout: 600)
test('headers', python, suite: 'house', timeout: 3600, is_parallel: false,
  args: [scripts / 'checks/headers.py', '--cache', meson.current_build_dir() / 'headers'])
test('benchmarks', python, suite: 'house', timeout: 3600,
  args: [scripts / 'checks/headers.py', '--benchmarks', '--cache', meson.current_build_dir() / 'headers'])
test('compatibility', python, args: [files('compatibility_test.py'), starling_program], suite: 'house', timeout: 600)
test('install', python, args: [files('install_test.py'), meson.project_build_root()], suite: 'house', timeout: 1800)
test('house_scripts', python, args: [files('house_test.py')], suite: 'house', timeout: 1800)
test('house_folders', python, suite: 'house', timeout: 1800,
  args: [files('folder_tests_test.py'), meson.project_build_root()])
test('house_pages', python, args: [files('pages_test.py')], suite: 'house', timeout: 600)
