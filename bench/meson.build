# Built only with -Dbench=true. scripts/bench runs starling_bench; see README.md.
benchmark_library = dependency('benchmark')
benchmark_main = meson.get_compiler('cpp').find_library('benchmark_main')
executable('starling_bench',
  files('aead_bench.cc', 'bench_node.cc', 'codec_bench.cc', 'counters.cc', 'shard_bench.cc',
    'lzw_bench.cc', 'push_pull_bench.cc', 'samples.cc', 'table_bench.cc'),
  dependencies: [core, io, benchmark_library, benchmark_main],
  # Several sources define the same name, `registered`.
  override_options: ['unity=off'])

# Runs two processes, each on its own core. To include memberlist, pass --go bench/peers/bin/node.
answer_bench = executable('answer_bench', files('answer_bench.cc', 'bench_node.cc', 'samples.cc'),
  dependencies: [core, io], build_by_default: false)
benchmark('answers', answer_bench, timeout: 120)

# Probe throughput of one core, and gossip throughput of shards, with a million members.
probe_bench = executable('probe_bench', files('probe_bench.cc', 'probe_peers.cc', 'samples.cc'),
  dependencies: [core, io], build_by_default: false)
benchmark('probes', probe_bench, timeout: 300)
apply_bench = executable('apply_bench', files('apply_bench.cc', 'samples.cc'),
  dependencies: [core, io], build_by_default: false)
benchmark('apply', apply_bench, timeout: 300)

scale_bench = executable('scale_bench', files('counters.cc', 'scale_bench.cc'),
  dependencies: [core, io, benchmark_library, benchmark_main], build_by_default: false)
benchmark('scale', scale_bench, timeout: 600)
members_bench = executable('members_bench', files('counters.cc', 'members_bench.cc', 'samples.cc'),
  dependencies: [agent, benchmark_library, benchmark_main], build_by_default: false)
benchmark('members', members_bench)
# Writes files of several hundred megabytes.
snapshot_bench = executable('snapshot_bench', files('samples.cc', 'snapshot_bench.cc'),
  dependencies: [agent], build_by_default: false)
benchmark('snapshot', snapshot_bench, timeout: 600)
if libdpdk.found()
  dpdk_bench = executable('dpdk_bench', files('bench_node.cc', 'dpdk_bench.cc', 'samples.cc'),
    dependencies: [core, io_with_dpdk, libdpdk, meson.get_compiler('cpp').find_library('rte_net_ring')],
    build_by_default: false)
  benchmark('dpdk', dpdk_bench, timeout: 120)
endif
# Digests and reconciliation. Uses the member tables and the link from tests/support.
digest_bench = executable('digest_bench',
  files('counters.cc', 'digest_bench.cc', 'sync_bench.cc', '../tests/support/member_bag.cc',
    '../tests/support/sync_link.cc'),
  dependencies: [core, benchmark_library, benchmark_main], build_by_default: false,
  override_options: ['unity=off'])
benchmark('digest', digest_bench, timeout: 600)
# User event ids compared with full events. With --members, also simulates a busy cluster.
event_bench = executable('event_bench', files('bench_node.cc', 'event_bench.cc', 'samples.cc'),
  dependencies: [core, io, sim], build_by_default: false)
benchmark('events', event_bench, timeout: 120)
# The load clients of bench/peers/events and bench/peers/order, which compile their own copies.
executable('event_load', 'event_load.cc', include_directories: root, build_by_default: false)
executable('order_load', 'order_load.cc', dependencies: dependency('libnghttp2'), include_directories: root,
  build_by_default: false)
