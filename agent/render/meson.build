# Optional: without mustache, `starling render` reports an error.
have_mustache = meson.get_compiler('cpp').has_header('kainjow/mustache.hpp')
render_sources = files('debouncer.cc', 'swap.cc', have_mustache ? 'template.cc' : 'no_template.cc')
render_lib = static_library('starling_render', render_sources, include_directories: root,
  dependencies: agent)
render = declare_dependency(link_with: render_lib, include_directories: root, dependencies: agent)
