# libstarling. The shared library exports only the C API. See docs/guides/embedding.md.
install_subdir('include/starling', install_dir: get_option('includedir'), install_tag: 'devel')

capi_sources = files(
  'c/backbone.cc',
  'c/base.cc',
  'c/cells.cc',
  'c/config.cc',
  'c/introspection.cc',
  'c/kv.cc',
  'c/large_sends.cc',
  'c/managed.cc',
  'c/member_list.cc',
  'c/memberlist.cc',
  'c/members.cc',
  'c/node.cc',
  'c/open_requests.cc',
  'c/options.cc',
  'c/ordering.cc',
  'c/pending_events.cc',
  'c/polled.cc',
  'c/requests.cc',
  'c/saved_state.cc',
  'c/unread_events.cc',
)
capi_lib = static_library('starling_capi', capi_sources, include_directories: [root, public_include],
  dependencies: [openssl, xxhash], cpp_args: [engine_arguments, version_argument, separable], gnu_symbol_visibility: 'hidden')

# The programs link the same objects. No part may depend on `wire`, which would add the programs' backends.
library_parts = [capi_lib, io_base_lib, fleet_lib, node_lib, core_lib, wire_lib]

# A static link must not need ipsec-mb, ISA-L or RE2, because appliances may lack them.
static_backends = get_option('accelerated_library') ? backends_lib : portable_backends_lib
static_dependencies = [openssl, threads] + (get_option('accelerated_library') ? [ipsec_mb, isal] : [])
subset_lib = static_library('starling_tag_subset', 'c/tag_filters_subset.cc', include_directories: root,
  dependencies: xxhash, cpp_args: engine_arguments)
with_re2 = re2.found() and not get_option('re2').disabled()

libstarling = shared_library('starling', with_re2 ? 'c/tag_filters_re2.cc' : [], include_directories: root,
  link_whole: library_parts + [backends_lib] + (with_re2 ? [] : [subset_lib]),
  dependencies: [openssl, threads, ipsec_mb, isal] + (with_re2 ? [regex] : []),
  version: meson.project_version().split('-')[0],
  # The thread of a name lookup can outlive its node, so dlclose() must not unload the code.
  link_args: [own_runtime, '-Wl,--gc-sections', '-Wl,-z,nodelete',
    '-Wl,--version-script=' + meson.current_source_dir() / 'c/starling.map'],
  link_depends: 'c/starling.map', install: true)
# Meson 1.0 fails to merge static libraries if the sources of one exactly fill its last unity unit. The parts are thin
# archives, so `ar t` prints the paths of their objects.
merge_archives = 'ar=$0 out=$1; shift; rm -f "$out"; for part; do "$ar" t "$part"; done | xargs "$ar" qcsD "$out"'
libstarling_static = custom_target(input: library_parts + [static_backends, subset_lib], output: 'libstarling.a',
  command: ['sh', '-c', merge_archives, find_program('ar'), '@OUTPUT@', '@INPUT@'],
  install: true, install_dir: get_option('libdir'), install_tag: 'devel')

capi = declare_dependency(link_with: libstarling, include_directories: public_include)
capi_static = declare_dependency(link_with: libstarling_static, link_args: '-Wl,--gc-sections',
  include_directories: public_include, dependencies: [static_dependencies, xxhash])

subdir('c/packaging')
