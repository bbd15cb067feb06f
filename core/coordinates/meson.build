core_sources += files(
  'coordinate_cache.cc',
  'coordinates.cc',
)
