# EAL starts only once per process, so its tests are a separate program.
io_dpdk_eal_test = executable('io_dpdk_eal_test', files('eal_test.cc'),
  dependencies: [io_with_dpdk, gtest], cpp_args: test_arguments)
test('io_dpdk_eal', io_dpdk_eal_test)

io_dpdk_test = executable('io_dpdk_test',
  files(
    '../conformance/datagrams.cc',
    '../conformance/harness.cc',
    '../conformance/streams.cc',
    '../conformance/waiting.cc',
    'datagrams_test.cc',
    'device_test.cc',
    'discovery_test.cc',
    'driver_sockets_test.cc',
    'exception_path_test.cc',
    'headers_test.cc',
    'kernel_path_test.cc',
    'mbuf_burst_test.cc',
    'neighbours_test.cc',
    'open_test.cc',
    'transport_test.cc',
    'ring_pair.cc',
    'route_monitor_test.cc',
    'route_table_test.cc',
    'rtnetlink_test.cc',
    'shared_device_test.cc',
  ),
  dependencies: [io_with_dpdk, gtest, test_support, libdpdk,
    meson.get_compiler('cpp').find_library('rte_net_ring')],
  cpp_args: test_arguments)
test('io_dpdk', io_dpdk_test, timeout: 120)
