# How other builds find libstarling: as a Meson subproject, with pkg-config or with CMake.
meson.override_dependency('starling', capi)
meson.override_dependency('starling-static', capi_static)

# A C compiler does not link the C++ runtime by itself.
uses_libcxx = cpp.get_define('_LIBCPP_VERSION', prefix: '#include <version>') != ''
static_link_flags = [uses_libcxx ? '-lc++' : '-lstdc++', '-lm', '-pthread', '-Wl,--gc-sections']
if get_option('accelerated_library')
  static_link_flags += ipsec_mb.found() ? ['-lIPSec_MB'] : []
  static_link_flags += isal.found() ? ['-lisal'] : []
endif

pkgconfig = import('pkgconfig')
description = 'Embeddable library for cluster membership and failure detection'
pkgconfig.generate(name: 'starling', description: description,
  libraries: ['-L${libdir}', '-lstarling'], libraries_private: static_link_flags, requires_private: 'libcrypto')
# `pkg-config --static starling` prints -lstarling, for which the linker prefers the shared library.
pkgconfig.generate(name: 'starling-static', description: description + ' (static)',
  libraries: ['-L${libdir}', '-l:libstarling.a', static_link_flags], requires: 'libcrypto')

foreach name : ['starling-config.cmake', 'starling-config-version.cmake']
  configure_file(input: name + '.in', output: name, install_dir: get_option('libdir') / 'cmake/starling',
    install_tag: 'devel', configuration: {
      'version': meson.project_version().split('-')[0],
      'libdir': get_option('prefix') / get_option('libdir'),
      'includedir': get_option('prefix') / get_option('includedir'),
      'static_link_flags': ';'.join(static_link_flags),
    })
endforeach
