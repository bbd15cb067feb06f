# libstarling. The shared library exports only the C API; the static library also serves the C++ headers. See
# docs/guides/embedding.md.
capi_sources = files(
  'base.cc',
  'config.cc',
  'introspection.cc',
  'kv.cc',
  'managed.cc',
  'member_list.cc',
  'memberlist.cc',
  'members.cc',
  'node.cc',
  'open_requests.cc',
  'options.cc',
  'ordering.cc',
  'pending_events.cc',
  'polled.cc',
  'requests.cc',
  'saved_state.cc',
)

library_parts = [wire_lib, core_lib]
# At -O2, only the packet path is optimized for speed. The rest gets its own objects, optimized for size.
size_options = get_option('optimization') == '2' ? ['optimization=s'] : []
if size_options == []
  library_parts += [core_control_lib, kv_lib, order_lib, member_lib, member_services_lib, io_base_lib]
else
  foreach name, sources : {'core': core_control_sources, 'kv': kv_sources, 'order': order_sources,
    'member': member_sources, 'io': io_base_sources}
    library_parts += static_library('starling_small_' + name, sources, dependencies: core,
      cpp_args: engine_arguments, override_options: size_options)
  endforeach
  library_parts += static_library('starling_small_services', member_services_sources, dependencies: core,
    cpp_args: engine_arguments, override_options: size_options + 'unity=off')
endif
library_dependencies = [openssl, threads]
if get_option('accelerated_library')
  library_parts += backends_lib
  library_dependencies += [ipsec_mb, isal]
else
  library_parts += portable_backends_lib
endif
# Linking the parts as libraries would also link the backends that the programs use.
library_objects = []
foreach part : library_parts
  library_objects += part.extract_all_objects(recursive: false)
endforeach

# Never a unity build: with one object per source, a static link omits the KV store and ordering unless it uses them.
libstarling = both_libraries('starling', capi_sources, objects: library_objects, version: meson.project_version(),
  include_directories: [root, public_include], dependencies: [library_dependencies, xxhash],
  cpp_args: engine_arguments + ['-fvisibility=hidden', '-DSTARLING_VERSION="' + meson.project_version() + '"'],
  # The thread of a name lookup can outlive its node, so dlclose() must not unload the code.
  link_args: ['-Wl,--gc-sections', '-Wl,-z,nodelete', '-Wl,--version-script=' + meson.current_source_dir() / 'starling.map'],
  link_depends: files('starling.map'), override_options: size_options + 'unity=off', install: true)
capi = declare_dependency(link_with: libstarling.get_shared_lib(), include_directories: public_include)
capi_static = declare_dependency(link_with: libstarling.get_static_lib(), link_args: '-Wl,--gc-sections',
  sources: cpp_headers, include_directories: public_include, dependencies: [library_dependencies, xxhash])

subdir('packaging')
