io_test_sources = files(
  'accept_pause_test.cc',
  'address_test.cc',
  'advertise_test.cc',
  'bind_test.cc',
  'host_names_test.cc',
  'conformance/datagrams.cc',
  'conformance/harness.cc',
  'conformance/stream_ends.cc',
  'conformance/streams.cc',
  'conformance/waiting.cc',
  'mapped_memory_test.cc',
  'open_test.cc',
  'receive_queue_test.cc',
  'transport_options_test.cc',
  'segmentation_test.cc',
  'sockets/datagrams_test.cc',
  'sockets/transport_test.cc',
  'sockets/streams_test.cc',
  'stream_rows_test.cc',
  'thread/core_map_test.cc',
  'thread/doorbell_test.cc',
  'thread/shard_wakeups_test.cc',
  'thread/shard_group_test.cc',
  'thread/shard_thread_test.cc',
  'thread/thread_test.cc',
  'uring/buffer_ring_test.cc',
  'uring/datagrams_test.cc',
  'uring/transport_test.cc',
  'uring/ring_test.cc',
  'uring/streams_test.cc',
)
io_test_arguments = test_arguments
if libdpdk.found()
  io_test_sources += files('dpdk/module_test.cc')
  io_test_arguments += '-DSTARLING_DPDK_MODULE="@0@"'.format(dpdk_module[0].full_path())
endif
io_test = executable('io_test', io_test_sources, link_depends: dpdk_module,
  dependencies: [io, gtest, test_support], cpp_args: io_test_arguments)
test('io', io_test, timeout: 120)

if libdpdk.found()
  subdir('dpdk')
endif
