#include "agent/swarm/bootstrap.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <numeric>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace starling::agent::swarm {
namespace {

using Waited = SwarmController::Waited;

std::uint64_t joins_ended(const SwarmController& stage) {
  std::uint64_t ended = 0;
  for (const Snapshot& engine : stage.engines()) ended += engine.joins_done + engine.joins_failed;
  return ended;
}

double known_share(const SwarmController& stage) {
  double known = 0;
  for (const Snapshot& engine : stage.engines()) known += engine.stats.members_alive;
  return known / (static_cast<double>(stage.engines().size()) * stage.plan().options.members);
}

bool complete(const SwarmController& stage) {
  return std::ranges::all_of(stage.engines(), [&](const Snapshot& engine) {
    return engine.stats.members_alive == stage.plan().options.members;
  });
}

// Ten microseconds a member are far more than taking in one takes.
Duration populate_bound(const SwarmPlan& plan) {
  return std::chrono::seconds(10) + std::chrono::microseconds(10) * plan.options.members;
}

bool populate(SwarmController& stage, Bootstrap& result) {
  const auto all = [&] {
    return std::ranges::all_of(stage.engines(), [](const Snapshot& e) { return e.populated; });
  };
  const auto share = [&] {
    double hosted = 0;
    for (const Snapshot& engine : stage.engines()) hosted += engine.stats.hosted;
    return hosted / stage.plan().options.members;
  };
  const Waited waited =
      stage.wait({"engines take their members in", populate_bound(stage.plan()), share}, all);
  if (waited == Waited::done) return true;
  result.problem = "not every engine has taken in its share";
  for (const Snapshot& engine : stage.engines()) {
    if (!engine.last_problem.empty()) result.problem += ": " + engine.last_problem;
    if (!engine.last_problem.empty()) break;
  }
  return false;
}

Order join(std::uint32_t engine) {
  return {.kind = Order::Kind::join, .to = engine_endpoint(engine)};
}

using Pairs = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

// Each pair exchanges its tables. False when the run is over.
bool exchange(SwarmController& stage, Bootstrap& result, const Pairs& pairs,
              const std::string& doing) {
  const std::uint64_t before = joins_ended(stage);
  for (const auto& [engine, partner] : pairs) stage.order(engine, join(partner));
  result.exchanges += static_cast<unsigned>(pairs.size());
  // The engine ends each exchange by its own deadline; the rest is for the snapshots.
  const Duration bound = stage.plan().swim.stream_timeout * 2 + std::chrono::seconds(2);
  const Waited waited = stage.wait({doing, bound, [&] { return known_share(stage); }},
                                   [&] { return joins_ended(stage) >= before + pairs.size(); });
  return waited != Waited::interrupted;
}

Pairs pairs_of_round(std::uint32_t engines, std::uint32_t bit) {
  Pairs pairs;
  for (std::uint32_t engine = 0; engine < engines; ++engine) {
    const std::uint32_t partner = engine ^ bit;
    if (partner > engine && partner < engines) pairs.emplace_back(engine, partner);
  }
  return pairs;
}

// Those that know little, each with another one of those that know much: an engine has room for few
// large states at a time.
Pairs pairs_by_knowledge(const SwarmController& stage) {
  const auto known = [&](std::uint32_t engine) {
    return stage.engines()[engine].stats.members_alive;
  };
  std::vector<std::uint32_t> ranks(stage.engines().size());
  std::iota(ranks.begin(), ranks.end(), 0u);
  std::ranges::stable_sort(ranks, std::greater(), known);
  Pairs pairs;
  const std::size_t half = (ranks.size() + 1) / 2;
  for (std::size_t rank = half; rank < ranks.size(); ++rank) {
    if (known(ranks[rank]) == stage.plan().options.members) continue;
    pairs.emplace_back(ranks[rank], ranks[rank - half]);
  }
  return pairs;
}

bool fill_gaps(SwarmController& stage, Bootstrap& result, Duration bound) {
  const std::string doing = "the last gaps are filled";
  const Duration end = std::min(stage.elapsed() + bound, stage.plan().timeout);
  while (true) {
    // Gossip may bring the rest.
    const Duration left = std::min<Duration>(std::chrono::seconds(1), end - stage.elapsed());
    const Waited waited = stage.wait({doing, left, [&] { return known_share(stage); }},
                                     [&] { return complete(stage); });
    if (waited == Waited::done) return true;
    if (waited == Waited::interrupted || stage.elapsed() >= end) return false;
    if (!exchange(stage, result, pairs_by_knowledge(stage), doing)) return false;
  }
}

}  // namespace

Bootstrap build_up(SwarmController& stage) {
  Bootstrap result;
  const SwarmPlan& plan = stage.plan();
  const std::uint32_t engines = stage.population().engines();
  const auto rounds = static_cast<unsigned>(std::bit_width(engines - 1));
  result.bound = populate_bound(plan) + plan.bounds.exchange * (2 * rounds + 8);

  if (!populate(stage, result)) return result;
  result.populated = stage.elapsed();
  for (unsigned round = 0; round < rounds; ++round) {
    const std::string doing =
        fmt::format("engines exchange their tables, round {} of {}", round + 1, rounds);
    if (!exchange(stage, result, pairs_of_round(engines, 1u << round), doing)) return result;
  }
  result.joined = stage.elapsed();
  result.converged =
      fill_gaps(stage, result, result.bound - std::min(result.bound, stage.elapsed()));
  result.took = stage.elapsed();
  for (const Snapshot& engine : stage.engines()) {
    result.exchanges_failed += static_cast<unsigned>(engine.joins_failed);
  }
  result.bytes_resident = process_usage().resident_bytes;
  if (!result.converged && !stage.interrupted()) {
    result.problem =
        fmt::format("after {:.0f} s engines know {:.4f} % of all members",
                    std::chrono::duration<double>(result.took).count(), 100 * known_share(stage));
  }
  return result;
}

}  // namespace starling::agent::swarm
