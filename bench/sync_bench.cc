// Benchmarks the reconciliation of two tables of a million members: bytes, messages, round trips
// and CPU time.
//
// Half of the differing rows are newer at the initiator and half at the responder. With `names` 1,
// names share most of their characters; with 0, they share none. The time covers both sides and no
// network.
#include "bench/counters.h"
#include "tests/support/sync_link.h"
#include "wire/push_pull.h"

namespace starling::bench {
namespace {

constexpr std::uint32_t members = 1'000'000;

struct Pair {
  test::MemberBag initiator;
  test::MemberBag responder;
  std::uint32_t next_incarnation = 10;

  Pair(bool plain_names, std::uint32_t coded_symbols)
      : initiator({.coded_symbols = coded_symbols}), responder({.coded_symbols = coded_symbols}) {
    std::string name;
    for (test::MemberBag* bag : {&initiator, &responder}) {
      bag->filling = true;
      for (std::uint32_t i = 0; i < members; ++i) {
        bag->put(test::synthetic_record(i, plain_names, name));
      }
      bag->filling = false;
      bag->rebuild();
    }
  }
  void differ_in(std::uint32_t rows, bool plain_names) {
    std::string name;
    ++next_incarnation;
    for (std::uint32_t i = 0; i < rows; ++i) {
      const std::uint32_t number = static_cast<std::uint32_t>(std::uint64_t{i} * members / rows);
      MemberRecord record = test::synthetic_record(number, plain_names, name);
      record.incarnation = Incarnation{next_incarnation};
      (i % 2 == 0 ? responder : initiator).put(record);
    }
  }
};

void sync_1000000(benchmark::State& state) {
  const auto rows = static_cast<std::uint32_t>(state.range(0));
  const bool plain_names = state.range(1) == 1;
  const auto coded_symbols = static_cast<std::uint32_t>(state.range(2));
  Pair pair(plain_names, coded_symbols);
  double bytes = 0, messages = 0, round_trips = 0, converged = 0, links = 0;
  for (auto _ : state) {
    pair.differ_in(rows, plain_names);
    test::SyncLink link(pair.initiator, pair.responder, {.coded_symbols_max = coded_symbols});
    const std::int64_t began = cpu_nanoseconds();
    const ExchangeOutcome& outcome = link.run();
    state.SetIterationTime(static_cast<double>(cpu_nanoseconds() - began) * 1e-9);
    bytes = static_cast<double>(link.bytes());
    messages = static_cast<double>(link.messages());
    round_trips = outcome.round_trips;
    links = static_cast<double>(link.took() / std::chrono::milliseconds(1)) / 2;
    converged = outcome.converged() ? 1 : 0;
  }
  state.counters["bytes"] = bytes;
  state.counters["messages"] = messages;
  state.counters["round_trips"] = round_trips;
  state.counters["link_round_trips"] = links;
  state.counters["converged"] = converged;
}

// memberlist sends the whole table in both directions, however little differs.
void full_push_pull_1000000(benchmark::State& state) {
  const bool plain_names = state.range(0) == 1;
  std::uint64_t bytes = 0;
  for (auto _ : state) {
    bytes = 0;
    std::array<std::byte, 1024> buffer;
    std::string name;
    const std::array<std::byte, 6> versions = encode_versions(Versions{});
    for (std::uint32_t i = 0; i < members; ++i) {
      const MemberRecord record = test::synthetic_record(i, plain_names, name);
      Writer out(buffer);
      encode(NodeState{.name = record.name,
                       .address = record.endpoint.address.bytes(),
                       .port = record.endpoint.port,
                       .meta = record.meta,
                       .incarnation = record.incarnation,
                       .versions = versions},
             out);
      bytes += out.size();
    }
    Writer out(buffer);
    encode(PushPullHeader{.nodes = members}, out, SignedStyle::signed_form);
    bytes += out.size();
  }
  state.counters["bytes"] = 2 * static_cast<double>(bytes);
}

BENCHMARK(full_push_pull_1000000)->ArgName("names")->Arg(0)->Arg(1)->Iterations(1);
BENCHMARK(sync_1000000)
    ->ArgNames({"differing", "names", "symbols"})
    ->ArgsProduct({{0, 1, 10, 100, 1000, 10'000, 100'000}, {0, 1}, {65'536}})
    ->ArgsProduct({{0, 1, 10, 100, 1000, 10'000}, {1}, {4096}})
    ->UseManualTime()
    ->Iterations(1)
    ->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace starling::bench
