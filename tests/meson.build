# Test code is not optimized: compiling it takes longer than running it. The libraries under test keep their level.
gtest = declare_dependency(dependencies: dependency('gtest_main'), compile_args: '-O0')
json = dependency('nlohmann_json')
test_arguments = ['-DSTARLING_SOURCE_DIR="@0@"'.format(meson.project_source_root())]

subdir('support')
subdir('wire')
subdir('core')
subdir('capi')
subdir('kv')
subdir('order')
subdir('member')
subdir('io')
subdir('sim')
subdir('agent')
subdir('tools')
subdir('fuzz')
subdir('wire/base')
subdir('lint')
