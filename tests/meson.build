# Test code is not optimized: compiling it takes longer than running it. The libraries under test keep their level.
test_arguments = ['-DSTARLING_SOURCE_DIR="@0@"'.format(meson.project_source_root())]
gtest = declare_dependency(dependencies: [dependency('gtest_main'), json], compile_args: ['-O0', test_arguments])

# One GoogleTest program per layer. Each directory adds dictionaries with these keys:
#   program   the executable
#   suite     'batch' if no test uses real time, so that the program may run at low priority
#   shards    the number of processes that share its tests (default 1)
#   isolated  name -> filter of the tests that need a process of their own
test_programs = []
subdir('support')
subdir('agent')
subdir('sim')
subdir('io')
subdir('core')
subdir('node')
subdir('wire')
subdir('lib')

foreach entry : test_programs
  program = entry['program']
  suite = entry.get('suite', [])
  excluded = []
  foreach name, filter : entry.get('isolated', {})
    test(name, program, args: '--gtest_filter=' + filter, suite: suite, timeout: 600, priority: 1)
    excluded += filter
  endforeach
  shards = entry.get('shards', 1)
  foreach shard : range(shards)
    test('@0@_@1@'.format(program.name(), shard), program, args: '--gtest_filter=-' + ':'.join(excluded),
      env: {'GTEST_TOTAL_SHARDS': shards.to_string(), 'GTEST_SHARD_INDEX': shard.to_string()},
      suite: suite, timeout: 600, priority: 1)
  endforeach
endforeach

subdir('fuzz')
subdir('interop')
subdir('lint')
