# Built only with -Dbench=true. scripts/bench runs starling_bench; see README.md.
benchmark_library = dependency('benchmark')
benchmark_main = cpp.find_library('benchmark_main')
bench_support = static_library('starling_bench_support',
  files('../tests/support/lone_node.cc', '../tests/support/sharded_node.cc', '../tests/support/vectors.cc'),
  dependencies: [core, json], cpp_args: '-DSTARLING_SOURCE_DIR="@0@"'.format(meson.project_source_root()))
executable('starling_bench',
  files('aead_bench.cc', 'bench_node.cc', 'codec_bench.cc', 'counters.cc', 'shard_bench.cc',
    'lzw_bench.cc', 'push_pull_bench.cc', 'samples.cc', 'digest_bench.cc', 'sync_bench.cc'),
  link_with: bench_support,
  dependencies: [core, io, benchmark_library, benchmark_main],
  # Several sources define the same name, `registered`.
  override_options: ['unity=off'])

# Runs two processes, each on its own core. To include memberlist, pass --go bench/peers/bin/node.
answer_bench = executable('answer_bench', files('answer_bench.cc', 'bench_node.cc', 'samples.cc'),
  dependencies: [core, io], build_by_default: false)
benchmark('answers', answer_bench, timeout: 120)

if libdpdk.found()
  dpdk_bench = executable('dpdk_bench', files('bench_node.cc', 'dpdk_bench.cc', 'samples.cc'),
    dependencies: [core, io_with_dpdk, libdpdk, cpp.find_library('rte_net_ring')],
    build_by_default: false)
  benchmark('dpdk', dpdk_bench, timeout: 120)
endif
executable('delay_line', 'links/delay_line.cc', build_by_default: false)
# The load clients of scripts/bench.
executable('event_load', 'event_load.cc', include_directories: root, build_by_default: false)
executable('order_load', 'order_load.cc', include_directories: root, build_by_default: false,
  dependencies: [dependency('libnghttp2'), dependency('libcpg', required: false, disabler: true)])
call_cost = executable('call_cost', 'libraries/call_cost.cc', 'samples.cc', '../tests/support/alloc_counter.cc',
  dependencies: capi_static, include_directories: root, build_by_default: false)
# Debian lacks Zenoh; see README.md.
library_loads = [call_cost]
foreach name, parts : {
  'managed_load': ['libraries/managed.cc', capi],
  'polled_load': ['libraries/polled.cc', capi_static],
  'zenoh_load': ['libraries/zenoh.cc', dependency('zenohc', required: false, include_type: 'system')],
  'zeromq_load': ['libraries/zeromq.cc', dependency('libzmq', required: false)],
}
  if parts[1].found()
    library_loads += executable(name, 'libraries/load.cc', parts[0], dependencies: parts[1],
      include_directories: root, build_by_default: false)
  endif
endforeach
alias_target('library_loads', library_loads)
