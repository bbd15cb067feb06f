# The C library: the core behind starling.h, exporting only the C functions. See docs/guides/embedding.md. The C++
# headers that core/engine/engine.h needs are installed with it.
libstarling = both_libraries('starling', files('starling.cc'), version: '0.1.0', soversion: '0',
  dependencies: [core, xxhash], link_whole: [core_lib, wire_lib],
  cpp_args: ['-fvisibility=hidden', '-DSTARLING_VERSION="' + meson.project_version() + '"'],
  link_args: '-Wl,--version-script=' + meson.current_source_dir() / 'starling.map',
  link_depends: files('starling.map'), install: true)
capi = declare_dependency(link_with: libstarling.get_shared_lib(),
  include_directories: include_directories('.'))

install_headers('starling.h')
foreach header : run_command('public_headers.py', check: true).stdout().strip().split('\n')
  install_headers('..' / header, subdir: 'starling' / fs.parent(header))
endforeach
import('pkgconfig').generate(libstarling, name: 'starling', subdirs: ['.', 'starling'],
  libraries_private: ['-lstdc++', '-lm'],
  description: 'Embeddable library for cluster membership and failure detection')
