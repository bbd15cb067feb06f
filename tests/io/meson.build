# The suites that each transport instantiates.
conformance_sources = files(
  'conformance/datagrams.cc',
  'conformance/harness.cc',
  'conformance/stream_ends.cc',
  'conformance/streams.cc',
  'conformance/waiting.cc',
)
conformance = declare_dependency(dependencies: [test_support, alloc_counter],
  link_whole: static_library('starling_conformance', conformance_sources, dependencies: [io_base, gtest]))

io_tests = files(
  'accept_pause_test.cc',
  'address_test.cc',
  'advertise_test.cc',
  'bind_test.cc',
  'host_names_test.cc',
  'journal/etcd_client_test.cc',
  'journal/etcd_messages_test.cc',
  'journal/etcd_store_test.cc',
  'journal/file_store_test.cc',
  'journal/grpc_connection_test.cc',
  'journal/journal_thread_test.cc',
  'journal/kill_test.cc',
  'journal/record_chain_test.cc',
  'journal/segment_test.cc',
  'mapped_memory_test.cc',
  'open_test.cc',
  'receive_queue_test.cc',
  'segmentation_test.cc',
  'sockets/datagrams_test.cc',
  'sockets/streams_test.cc',
  'sockets/transport_test.cc',
  'storage/keyring_file_test.cc',
  'storage/recovery_test.cc',
  'storage/snapshot_file_test.cc',
  'storage/snapshot_test.cc',
  'storage/tags_file_test.cc',
  'storage/text_file_test.cc',
  'stream_rows_test.cc',
  'thread/core_map_test.cc',
  'thread/doorbell_test.cc',
  'thread/shard_group_test.cc',
  'thread/shard_thread_test.cc',
  'thread/shard_wakeups_test.cc',
  'thread/thread_test.cc',
  'transport_options_test.cc',
  'uring/buffer_ring_test.cc',
  'uring/datagrams_test.cc',
  'uring/ring_test.cc',
  'uring/streams_test.cc',
  'uring/transport_test.cc',
)
io_test_arguments = []
if libdpdk.found()
  io_tests += files('dpdk/module_test.cc')
  io_test_arguments += '-DSTARLING_DPDK_MODULE="@0@"'.format(dpdk_module[0].full_path())
endif
test_programs += {
  'program': executable('io_test', io_tests, dependencies: [journal, sim, conformance, gtest],
    cpp_args: io_test_arguments, link_depends: dpdk_module),
  'shards': 2,
  # These share three etcd servers.
  'isolated': {'etcd': 'Etcd*:GrpcConnections.*'},
}
if not libdpdk.found()
  subdir_done()
endif

# A separate program, because it links DPDK instead of loading the module.
dpdk_tests = files(
  'dpdk/datagrams_test.cc',
  'dpdk/device_test.cc',
  'dpdk/discovery_test.cc',
  'dpdk/driver_sockets_test.cc',
  'dpdk/eal_test.cc',
  'dpdk/exception_path_test.cc',
  'dpdk/headers_test.cc',
  'dpdk/kernel_path_test.cc',
  'dpdk/mbuf_burst_test.cc',
  'dpdk/neighbours_test.cc',
  'dpdk/open_test.cc',
  'dpdk/ring_pair.cc',
  'dpdk/route_monitor_test.cc',
  'dpdk/route_table_test.cc',
  'dpdk/rtnetlink_test.cc',
  'dpdk/shared_device_test.cc',
  'dpdk/transport_test.cc',
)
net_ring = cpp.find_library('rte_net_ring')
test_programs += {
  'program': executable('dpdk_test', dpdk_tests, dependencies: [io_with_dpdk, libdpdk, net_ring, conformance, gtest]),
  # EAL starts only once per process.
  'isolated': {'dpdk_eal': 'Eal.*'},
}
