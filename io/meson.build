threads = dependency('threads')

# The part of io/ that libstarling contains. It links no further library.
io_base_sources = files(
  'address.cc',
  'address_watch.cc',
  'advertise.cc',
  'bind.cc',
  'dpdk/discovery.cc',
  'dpdk/neighbours.cc',
  'host_names.cc',
  'mapped_memory.cc',
  'receive_queue.cc',
  'segmentation.cc',
  'sockets/datagrams.cc',
  'sockets/streams.cc',
  'sockets/transport.cc',
  'storage/file_storage.cc',
  'storage/snapshot_file.cc',
  'storage/state_files.cc',
  'storage/text_file.cc',
  'stream_rows.cc',
  'thread/doorbell.cc',
  'thread/thread.cc',
  'transport_options.cc',
)
io_base_lib = static_library('starling_io_base', io_base_sources, include_directories: root,
  dependencies: [xxhash, threads], cpp_args: engine_arguments)
io_base = declare_dependency(link_with: io_base_lib, include_directories: root, dependencies: [node, threads])
if not get_option('agent')
  subdir_done()
endif

uring = dependency('liburing')
hwloc = dependency('hwloc')

io_sources = files(
  'open.cc',
  'thread/core_map.cc',
  'thread/shard_group.cc',
  'thread/shard_thread.cc',
  'uring/buffer_ring.cc',
  'uring/datagrams.cc',
  'uring/transport.cc',
  'uring/ring.cc',
  'uring/streams.cc',
)
# This parser needs no DPDK, so every build can fuzz it.
rtnetlink_lib = static_library('starling_rtnetlink', 'dpdk/rtnetlink.cc', dependencies: core)
libbpf = dependency('libbpf', version: '>=0.7', required: get_option('dpdk'))
libxdp = dependency('libxdp', required: get_option('dpdk'))
# DPDK's compiler flags (an older CPU target and a forced include) apply only to this library.
libdpdk = dependency('libdpdk', required: get_option('dpdk').require(libbpf.found() and libxdp.found()),
  include_type: 'system')
io_libraries = []
io_arguments = []
if libdpdk.found()
  io_arguments = ['-DSTARLING_DPDK']
  io_libraries = [static_library('starling_dpdk', include_directories: root,
    dependencies: [core, libdpdk, libbpf, libxdp], link_with: rtnetlink_lib, sources: files(
      'dpdk/datagrams.cc',
      'dpdk/device.cc',
      'dpdk/driver_sockets.cc',
      'dpdk/eal.cc',
      'dpdk/exception_path.cc',
      'dpdk/kernel_path.cc',
      'dpdk/open.cc',
      'dpdk/transport.cc',
      'dpdk/route_monitor.cc',
      'dpdk/route_table.cc',
      'dpdk/shared_device.cc',
      'dpdk/xdp_filter.cc',
    ))]
endif
# Programs load the DPDK transport on demand; see dpdk/module.h.
dpdk_loader = []
if libdpdk.found()
  dpdk_loader = [static_library('starling_dpdk_loader', 'dpdk/module.cc', include_directories: root,
    dependencies: [core], cpp_args: ['-DSTARLING_MODULES="@0@"'.format(
      get_option('prefix') / get_option('libdir') / 'starling')])]
endif
libdpdk_to_link = libdpdk.partial_dependency(link_args: true, links: true)

io_lib = static_library('starling_io', io_sources, include_directories: root,
  dependencies: [io_base, hwloc, uring], cpp_args: io_arguments)
io = declare_dependency(link_with: [io_lib] + dpdk_loader, include_directories: root,
  dependencies: [io_base, hwloc, uring])
# Like `io`, with DPDK linked in, for tests and benchmarks of the DPDK transport. The whole archive is linked so that
# its functions override the loader's weak symbols.
io_with_dpdk = declare_dependency(link_with: io_lib, link_whole: io_libraries, include_directories: root,
  dependencies: [io_base, hwloc, uring, libdpdk_to_link])

journal_sources = files(
  'journal/etcd_client.cc',
  'journal/etcd_messages.cc',
  'journal/etcd_store.cc',
  'journal/file_store.cc',
  'journal/grpc_connection.cc',
  'journal/journal_thread.cc',
  'journal/record_chain.cc',
  'journal/segment.cc',
)
# They also use protozero, which consists of headers only.
journal_dependencies = [io, node, dependency('libssl'), dependency('libnghttp2')]
journal = declare_dependency(dependencies: journal_dependencies,
  link_with: static_library('starling_journal', journal_sources, dependencies: journal_dependencies))
