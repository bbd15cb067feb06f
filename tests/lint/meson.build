# Checks of the rules in STYLE.md, and tests of those checks. The timeouts allow for a machine that is ten times slower.
scripts = meson.project_source_root() / 'scripts'

test('layers', python, args: [scripts / 'checks/layers.py'], suite: ['lint', 'batch'], timeout: 300)
test('tidy', python, args: [scripts / 'checks/tidy.py'], suite: ['lint', 'batch'], timeout: 300)
test('wording', python, args: ['-B', scripts / 'checks/wording.py'], suite: ['lint', 'batch'], timeout: 300)
test('reference', python, args: [scripts / 'reference', '--check', starling_program], suite: 'lint', timeout: 300,
  depends: lab_program)
test('limits_page', python, args: [scripts / 'checks/limits.py'], suite: ['lint', 'batch'], timeout: 300)
test('pages', python, args: [scripts / 'checks/pages.py'], suite: ['lint', 'batch'], timeout: 300)
test('picture', python, args: [scripts / 'bench', '--check'], suite: ['lint', 'batch'], timeout: 300)
foreach kind : ['cpp', 'python', 'markdown', 'text']
  test('format_' + kind, find_program(scripts / 'format'), args: ['--check', kind], suite: ['lint', 'batch'], timeout: 600)
endforeach
# These compile many files, so only scripts/test --all runs them.
test('headers', python, suite: 'headers', timeout: 3600, is_parallel: false,
  args: [scripts / 'checks/headers.py'])
test('benchmarks', python, suite: 'headers', timeout: 3600,
  args: [scripts / 'checks/headers.py', '--benchmarks'])
test('compatibility', python, args: [files('compatibility_test.py'), starling_program], suite: 'lint', timeout: 600)
test('install', python, args: [files('install_test.py'), meson.project_build_root()], suite: 'lint', timeout: 1800)
test('lint_scripts', python, args: [files('lint_test.py')], suite: 'lint', timeout: 1800)
test('lint_directories', python, suite: 'lint', timeout: 1800,
  args: [files('directory_tests_test.py'), meson.project_build_root()])
test('lint_setup', python, args: [files('setup_test.py')], suite: ['lint', 'batch'], timeout: 600)
test('lint_pages', python, args: [files('pages_test.py')], suite: ['lint', 'batch'], timeout: 600)
test('lint_wording', python, args: [files('wording_test.py')], suite: ['lint', 'batch'], timeout: 300)
