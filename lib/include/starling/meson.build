# The C headers (.h) are installed unchanged. The C++ headers (.hpp) are exported with the internal headers they need.
cpp_header_names = ['dpdk.hpp', 'engine.hpp', 'kv.hpp', 'member.hpp', 'ordering.hpp', 'tags.hpp', 'transport.hpp']
cpp_headers = custom_target('cpp_headers', input: cpp_header_names, output: cpp_header_names + 'internal',
  command: [find_program('../../c/packaging/export_headers.py'), '@OUTDIR@', '@DEPFILE@', '@INPUT@'],
  depfile: 'cpp_headers.d', install: true, install_dir: get_option('includedir') / 'starling', install_tag: 'devel')
install_subdir('.', install_dir: get_option('includedir') / 'starling', strip_directory: true,
  exclude_files: cpp_header_names + 'meson.build', install_tag: 'devel')
