// Benchmarks the reconciliation of two engines with a million members, over a simulated link with a
// round trip of 2 ms. The bytes are those of all datagrams. The time covers both engines.
#include "bench/counters.h"
#include "tests/support/node_pair.h"
#include "wire/push_pull.h"

namespace starling::bench {
namespace {

using test::NodePair;
constexpr std::uint32_t members = 1'000'000;

// Half of the differing rows are newer at each engine. If all differ, the second engine joins.
void sync_1000000(benchmark::State& state) {
  const auto rows = static_cast<std::uint32_t>(state.range(0));
  NodePair pair({.added_members_respond = true,
                 .push_pull_interval = std::chrono::seconds(30),
                 .members_max = members + 16,
                 .gossip_lost = true});
  NodePair::add_members(pair.a, 0, members);
  if (rows < members) {
    NodePair::add_members(pair.b, 0, members);
    NodePair::add_members(pair.a, 0, rows / 2, 2);
    NodePair::add_members(pair.b, rows / 2, rows - rows / 2, 2);
  }
  const std::chrono::milliseconds step(2);
  while (pair.datagrams == 0) pair.run(step);
  double round_trips = 0;
  for (auto _ : state) {
    for (; !pair.equal() && round_trips < 30'000; ++round_trips) pair.run(step);
  }
  state.counters["bytes"] = static_cast<double>(pair.bytes);
  state.counters["datagrams"] = static_cast<double>(pair.datagrams);
  state.counters["round_trips"] = round_trips;
  state.counters["converged"] = pair.equal() ? 1 : 0;
}

// memberlist sends the whole table in both directions, however little differs.
void full_push_pull_1000000(benchmark::State& state) {
  std::uint64_t bytes = 0;
  for (auto _ : state) {
    std::array<std::byte, 1024> buffer;
    const std::array<std::byte, 6> versions = encode_versions(Versions{});
    for (std::uint32_t i = 0; i < members; ++i) {
      Writer out(buffer);
      encode(NodeState{.name = "member-" + std::to_string(i),
                       .address = NodePair::address(1).bytes(),
                       .port = 7946,
                       .meta = as_bytes("shared tags"),
                       .incarnation = Incarnation{1},
                       .versions = versions},
             out);
      bytes += out.size();
    }
  }
  state.counters["bytes"] = 2 * static_cast<double>(bytes);
}

BENCHMARK(full_push_pull_1000000)->Iterations(1);
BENCHMARK(sync_1000000)
    ->ArgName("differing")
    ->Arg(10)
    ->Arg(1'000)
    ->Arg(members)
    ->Iterations(1)
    ->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace starling::bench
