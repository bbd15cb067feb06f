# Answers scripts/bench; see README.md. Only built with -Dbench=true.
benchmark_library = dependency('benchmark')
benchmark_main = meson.get_compiler('cpp').find_library('benchmark_main')
executable('starling_bench',
  files('aead_bench.cc', 'bench_node.cc', 'codec_bench.cc', 'counters.cc', 'shard_bench.cc',
    'lzw_bench.cc', 'push_pull_bench.cc', 'samples.cc', 'table_bench.cc'),
  dependencies: [core, io, benchmark_library, benchmark_main],
  # Each source registers its benchmarks under the same name.
  override_options: ['unity=off'])

# Two processes and a core each; see the file. With Go: --go bench/peers/bin/node.
answer_bench = executable('answer_bench', files('answer_bench.cc', 'bench_node.cc', 'samples.cc'),
  dependencies: [core, io], build_by_default: false)
benchmark('answers', answer_bench, timeout: 120)

# How many members one core can watch, and what shards make of gossip about a million.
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
# Writes files of some hundred megabytes.
snapshot_bench = executable('snapshot_bench', files('samples.cc', 'snapshot_bench.cc'),
  dependencies: [agent], build_by_default: false)
benchmark('snapshot', snapshot_bench, timeout: 600)
if libdpdk.found()
  dpdk_bench = executable('dpdk_bench', files('bench_node.cc', 'dpdk_bench.cc', 'samples.cc'),
    dependencies: [core, io_with_dpdk, libdpdk, meson.get_compiler('cpp').find_library('rte_net_ring')],
    build_by_default: false)
  benchmark('dpdk', dpdk_bench, timeout: 120)
endif
# Digests and reconciliation, on the tables and the link of the tests.
digest_bench = executable('digest_bench',
  files('counters.cc', 'digest_bench.cc', 'sync_bench.cc', '../tests/support/member_bag.cc',
    '../tests/support/sync_link.cc'),
  dependencies: [core, benchmark_library, benchmark_main], build_by_default: false,
  override_options: ['unity=off'])
benchmark('digest', digest_bench, timeout: 600)
# What order costs: journals in files of some hundred megabytes and in etcd, inboxes, a cluster.
order_bench = executable('order_bench',
  files('order_bench.cc', 'order_cluster.cc', 'order_exchange.cc', 'order_holdback.cc',
    'order_journals.cc'),
  dependencies: [journals, sim, openssl, dependency('gtest')], build_by_default: false)
benchmark('order', order_bench, timeout: 300)
# Ids of user events beside the events; and with --members a simulated cluster that has many.
event_bench = executable('event_bench', files('bench_node.cc', 'event_bench.cc', 'samples.cc'),
  dependencies: [core, io, sim], build_by_default: false)
benchmark('events', event_bench, timeout: 120)
