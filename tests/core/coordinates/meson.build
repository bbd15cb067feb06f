core_coordinates_test = executable('core_coordinates_test',
  files(
    'coordinate_cache_test.cc',
    'coordinates_test.cc',
  ),
  dependencies: [core, node_support, gtest, json], cpp_args: test_arguments)
test('core_coordinates', core_coordinates_test, timeout: 120)
