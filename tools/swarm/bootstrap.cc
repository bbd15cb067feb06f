#include "tools/swarm/bootstrap.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <numeric>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace starling::agent::swarm {
namespace {

using WaitResult = SwarmController::WaitResult;

std::uint64_t joins_ended(const SwarmController& controller) {
  std::uint64_t ended = 0;
  for (const Snapshot& engine : controller.engines())
    ended += engine.joins_done + engine.joins_failed;
  return ended;
}

double known_share(const SwarmController& controller) {
  double known = 0;
  for (const Snapshot& engine : controller.engines()) known += engine.stats.members_alive;
  return known /
         (static_cast<double>(controller.engines().size()) * controller.plan().options.members);
}

bool complete(const SwarmController& controller) {
  return std::ranges::all_of(controller.engines(), [&](const Snapshot& engine) {
    return engine.stats.members_alive == controller.plan().options.members;
  });
}

// Time limit for adding all hosted members. Adding one takes far less than the 10 us allowed.
Duration populate_bound(const SwarmPlan& plan) {
  return std::chrono::seconds(10) + std::chrono::microseconds(10) * plan.options.members;
}

bool populate(SwarmController& controller, Bootstrap& result) {
  const auto all = [&] {
    return std::ranges::all_of(controller.engines(), [](const Snapshot& e) { return e.populated; });
  };
  const auto share = [&] {
    double hosted = 0;
    for (const Snapshot& engine : controller.engines()) hosted += engine.stats.hosted;
    return hosted / controller.plan().options.members;
  };
  const WaitResult waited =
      controller.wait({"adding hosted members", populate_bound(controller.plan()), share}, all);
  if (waited == WaitResult::done) return true;
  result.error = "an engine failed to add all its hosted members";
  for (const Snapshot& engine : controller.engines()) {
    if (!engine.last_error.empty()) result.error += ": " + engine.last_error;
    if (!engine.last_error.empty()) break;
  }
  return false;
}

SwarmCommand join(std::uint32_t engine) {
  return {.kind = SwarmCommand::Kind::join, .to = engine_endpoint(engine)};
}

using Pairs = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

// Runs a push/pull exchange for each pair. Returns false if the run was interrupted.
bool exchange(SwarmController& controller, Bootstrap& result, const Pairs& pairs,
              const std::string& activity) {
  const std::uint64_t before = joins_ended(controller);
  for (const auto& [engine, partner] : pairs) controller.submit(engine, join(partner));
  result.exchanges += static_cast<unsigned>(pairs.size());
  // Each exchange ends by its own stream timeout. The margin allows for the age of snapshots.
  const Duration bound = controller.plan().swim.stream_timeout * 2 + std::chrono::seconds(2);
  const WaitResult waited =
      controller.wait({activity, bound, [&] { return known_share(controller); }},
                      [&] { return joins_ended(controller) >= before + pairs.size(); });
  return waited != WaitResult::interrupted;
}

Pairs pairs_of_round(std::uint32_t engines, std::uint32_t bit) {
  Pairs pairs;
  for (std::uint32_t engine = 0; engine < engines; ++engine) {
    const std::uint32_t partner = engine ^ bit;
    if (partner > engine && partner < engines) pairs.emplace_back(engine, partner);
  }
  return pairs;
}

// Sorts the engines by table size. Pairs each incomplete engine in the smaller half with one in the
// larger half. Each gets a different partner, because an engine can handle only a few large
// push/pull states at a time.
Pairs pairs_by_table_size(const SwarmController& controller) {
  const auto known = [&](std::uint32_t engine) {
    return controller.engines()[engine].stats.members_alive;
  };
  std::vector<std::uint32_t> ranks(controller.engines().size());
  std::iota(ranks.begin(), ranks.end(), 0u);
  std::ranges::stable_sort(ranks, std::greater(), known);
  Pairs pairs;
  const std::size_t half = (ranks.size() + 1) / 2;
  for (std::size_t rank = half; rank < ranks.size(); ++rank) {
    if (known(ranks[rank]) == controller.plan().options.members) continue;
    pairs.emplace_back(ranks[rank], ranks[rank - half]);
  }
  return pairs;
}

bool fill_gaps(SwarmController& controller, Bootstrap& result, Duration bound) {
  const std::string activity = "completing member tables";
  const Duration end = std::min(controller.elapsed() + bound, controller.plan().timeout);
  while (true) {
    // Gossip may deliver the missing rows.
    const Duration left = std::min<Duration>(std::chrono::seconds(1), end - controller.elapsed());
    const WaitResult waited =
        controller.wait({activity, left, [&] { return known_share(controller); }},
                        [&] { return complete(controller); });
    if (waited == WaitResult::done) return true;
    if (waited == WaitResult::interrupted || controller.elapsed() >= end) return false;
    if (!exchange(controller, result, pairs_by_table_size(controller), activity)) return false;
  }
}

}  // namespace

Bootstrap bootstrap(SwarmController& controller) {
  Bootstrap result;
  const SwarmPlan& plan = controller.plan();
  const std::uint32_t engines = controller.population().engines();
  const auto rounds = static_cast<unsigned>(std::bit_width(engines - 1));
  result.bound = populate_bound(plan) + plan.bounds.exchange * (2 * rounds + 8);

  if (!populate(controller, result)) return result;
  result.populated = controller.elapsed();
  for (unsigned round = 0; round < rounds; ++round) {
    const std::string activity =
        fmt::format("exchanging member tables, round {} of {}", round + 1, rounds);
    if (!exchange(controller, result, pairs_of_round(engines, 1u << round), activity))
      return result;
  }
  result.joined = controller.elapsed();
  result.converged =
      fill_gaps(controller, result, result.bound - std::min(result.bound, controller.elapsed()));
  result.took = controller.elapsed();
  for (const Snapshot& engine : controller.engines()) {
    result.exchanges_failed += static_cast<unsigned>(engine.joins_failed);
  }
  result.bytes_resident = process_usage().resident_bytes;
  if (!result.converged && !controller.interrupted()) {
    result.error = fmt::format("after {:.0f} s the engines have {:.4f} % of all members",
                               std::chrono::duration<double>(result.took).count(),
                               100 * known_share(controller));
  }
  return result;
}

}  // namespace starling::agent::swarm
