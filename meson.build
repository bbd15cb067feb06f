project('starling', ['c', 'cpp'], version: '0.1.0', license: 'Apache-2.0', meson_version: '>=1.0',
  default_options: ['warning_level=3', 'werror=true', 'buildtype=debugoptimized', 'b_ndebug=if-release'])

# Meson 1.0 (Debian 12) does not know cpp_std=c++23.
add_project_arguments('-std=c++23', '-Wconversion', '-Wshadow',
  # Designated initialisers name what matters; GCC 12 wants the rest spelled out, too.
  '-Wno-missing-field-initializers', '-ffp-contract=off',
  language: 'cpp')

# With -Wconversion clang wants signs spelled out, too. GCC's library uses what it calls deprecated.
if meson.get_compiler('cpp').get_id() == 'clang'
  add_project_arguments('-Wno-sign-conversion', '-Wno-deprecated-declarations', language: 'cpp')
endif

# Many sources as one (scripts/build --together): their local names hide each other, and local types
# lie in an included file.
if get_option('unity') == 'on'
  add_project_arguments(
    meson.get_compiler('cpp').get_supported_arguments('-Wno-shadow', '-Wno-subobject-linkage'),
    language: 'cpp')
endif

# At -O3 GCC 12 imagines overlapping copies where short strings are joined (its bug 105651).
if get_option('optimization') == '3'
  add_project_arguments(meson.get_compiler('cpp').get_supported_arguments('-Wno-restrict'),
    language: 'cpp')
endif

# Coverage-guided fuzzing wants everything instrumented; see tests/fuzz.
if get_option('fuzzers')
  add_project_arguments('-fsanitize=fuzzer-no-link,address,undefined', language: 'cpp')
  add_project_link_arguments('-fsanitize=address,undefined', language: 'cpp')
endif

# Simulated clusters are most of the work of the sanitized tests, so what they run is optimized there.
simulated_options = get_option('b_sanitize') in ['none', 'thread'] or get_option('fuzzers') ? [] : ['optimization=1']

# Nobody replaces the engine's functions when a program is loaded. Unless it is told so, GCC inlines none of them in a library.
engine_arguments = ['-fno-semantic-interposition']

root = include_directories('.')
fs = import('fs')

# Bottom floor first: nothing below may know what stands above it.
subdir('wire')
subdir('core')
subdir('capi')
subdir('order')
subdir('io')
subdir('order/journals')
subdir('sim')
subdir('agent')
if get_option('tests')
  subdir('tests')
endif
subdir('examples')
if get_option('bench')
  subdir('bench')
endif
