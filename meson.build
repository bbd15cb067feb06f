project('starling', ['c', 'cpp'], version: '2.0.0-dev', license: 'Apache-2.0', meson_version: '>=1.0',
  default_options: ['warning_level=3', 'buildtype=debugoptimized', 'b_ndebug=if-release'])

cpp = meson.get_compiler('cpp')
libstdcxx = cpp.get_define('_GLIBCXX_RELEASE', prefix: '#include <version>')
if cpp.version().version_compare(cpp.get_id() == 'clang' ? '<22' : '<16')
  error('starling needs GCC 16 or clang 22, but the compiler is', cpp.get_id(), cpp.version() + ';',
    'select another with CC and CXX, or run scripts/install-gcc')
elif libstdcxx != '' and libstdcxx.to_int() < 16
  error('starling needs libstdc++ 16, but clang uses version @0@; pass --gcc-install-dir in CXX'.format(libstdcxx))
endif

# Meson 1.0 (Debian 12) supports neither c_std=gnu23 nor cpp_std=c++23.
add_project_arguments('-std=gnu23', language: 'c')
add_project_arguments('-std=c++23', '-Wconversion', '-Wshadow',
  # Designated initializers omit fields with defaults, which GCC warns about.
  '-Wno-missing-field-initializers', '-ffp-contract=off',
  language: 'cpp')

# In clang, -Wconversion implies -Wsign-conversion. clang also warns about deprecated names inside libstdc++.
if cpp.get_id() == 'clang'
  add_project_arguments('-Wno-sign-conversion', '-Wno-deprecated-declarations', language: 'cpp')
endif

# In a unity build (scripts/build --together), file-local names shadow each other, and file-local types are defined in
# included files.
if get_option('unity') == 'on'
  add_project_arguments(cpp.get_supported_arguments('-Wno-shadow', '-Wno-subobject-linkage'), language: 'cpp')
endif

# Coverage-guided fuzzing needs all code instrumented; see tests/fuzz.
if get_option('fuzzers')
  add_project_arguments('-fsanitize=fuzzer-no-link,address,undefined', language: 'cpp')
  add_project_link_arguments('-fsanitize=address,undefined', language: 'cpp')
endif

# Simulated clusters dominate the run time of sanitized tests, so the code that they run is optimized in those builds.
simulated_options = get_option('b_sanitize') in ['none', 'thread'] or get_option('fuzzers') ? [] : ['optimization=1']

# For all code in libstarling. Its functions are never interposed at load time; without the first flag, GCC does not
# inline them in a shared library. Separate sections let the linker omit unused code, even from a unity build.
engine_arguments = ['-fno-semantic-interposition', '-ffunction-sections', '-fdata-sections']

# For the parts of libstarling with optional components. In a unity build, GCC's guessed targets of indirect calls and its
# shared pool of vector constants would make every static link include those components.
separable = []
if get_option('unity') == 'on' and cpp.get_id() == 'gcc'
  separable = ['-fno-devirtualize-speculatively', '-fno-speculatively-call-stored-functions', '-fno-tree-slp-vectorize']
endif

# For the installed programs and shared libraries. Distributions have an older libstdc++, so these contain their own, with
# hidden symbols. Sanitizers must replace its operator new.
own_runtime = []
if libstdcxx != '' and get_option('b_sanitize') == 'none' and not get_option('fuzzers')
  own_runtime = ['-static-libstdc++', '-Wl,--exclude-libs,libstdc++.a']
endif

root = include_directories('.')
public_include = include_directories('lib/include')
python = find_program('python3')
version_argument = '-DSTARLING_VERSION="@0@"'.format(meson.project_version())

# Lowest layer first: a layer must not depend on the layers above it.
subdir('wire')
subdir('core')
subdir('node')
subdir('io')
subdir('lib')
if not get_option('agent')
  subdir_done()
endif
subdir('agent')
subdir('sim')
subdir('agent/cli')
if get_option('tests')
  subdir('tests')
endif
subdir('docs/examples')
if get_option('tests') or get_option('bench')
  subdir('bench/directory')
  subdir('bench/gateways')
  subdir('bench/joins')
endif
if get_option('bench')
  subdir('bench')
endif
