#include "sim/world/probe.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "sim/world/bounds.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

struct SpreadTrial {
  enum class Change { kill, power_off, update };
  ProbeOptions cluster;
  Change change = Change::kill;
  std::size_t subjects = 1;  // nodes that change at the same time
  std::uint64_t seeds = 2;
  double loss = 0;

  // The times at which the first and the last of the other nodes reported one subject's change.
  struct Times {
    Duration first, last;
  };

  std::vector<Times> run() const {
    std::vector<Times> all;
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) run_one(seed, all);
    EXPECT_EQ(all.size(), seeds * subjects) << "every node must report every subject";
    return all;
  }

  // Returns the name of the member whose change `event` reports, or an empty string.
  std::string_view subject_of(const Event& event) const {
    if (change == Change::update) {
      const auto* const member = event.as<events::Member>();
      return member != nullptr && member->change == MemberEventKind::update ? member->name : "";
    }
    const auto* const trace = event.as<events::Trace>();
    return trace != nullptr && trace->kind == TraceKind::member_dead ? trace->name : "";
  }

  void run_one(std::uint64_t seed, std::vector<Times>& all) const {
    Random random = Random(seed).fork("probe");
    World world(probed_world(cluster, seed));
    settle(world, random);
    world.network().conditions().loss = loss;
    std::vector<NodeId> chosen = world.all_nodes();
    random.shuffle(std::span(chosen));
    chosen.resize(subjects);

    const Instant begin = world.now();
    std::map<NodeId, Duration> first;
    std::map<NodeId, std::set<NodeId>> reporters;
    world.set_event_hook([&](Instant now, NodeId node, const Event& event) {
      const std::optional<NodeId> subject = node_with_name(subject_of(event), cluster.nodes);
      if (!subject || !std::ranges::count(chosen, *subject)) return;
      if (std::ranges::count(chosen, node) || !reporters[*subject].insert(node).second) return;
      first.emplace(*subject, now - begin);
      if (reporters[*subject].size() == cluster.nodes - subjects) {
        all.push_back({first[*subject], now - begin});
      }
    });
    for (const NodeId node : chosen) {
      if (change == Change::update) {
        world.set_meta(node);
      } else {
        world.stop(node, change == Change::power_off);
      }
    }
    world.run_until(begin + detection(world.options().swim, cluster.nodes),
                    [&] { return all.size() == seed * subjects; });
    world.set_event_hook({});
    EXPECT_EQ(world.checkers().violations().count(), 0U);
  }
};

const ProbeOptions small_probe{.nodes = 8, .profile = Profile::local};

TEST(Probe, EverySurvivorDetectsEveryVictim) {
  for (const auto& times : SpreadTrial{.cluster = small_probe, .subjects = 2}.run()) {
    EXPECT_GT(times.first, 3s) << "must exceed the local profile's minimum suspicion timeout";
  }
}

// Covers power loss, then adds datagram loss and the simultaneous failure of a tenth of the nodes.
TEST(Probe, AllNodesDetectFailureWithinDetectionTime) {
  SpreadTrial trial{.cluster = {.nodes = 30, .within = {.within = 1s}},
                    .change = SpreadTrial::Change::power_off,
                    .seeds = 5};
  // Returns the number of failures that some node detects later than `bound`.
  const auto late = [&](Duration bound) {
    return std::ranges::count_if(trial.run(),
                                 [&](const auto& times) { return times.last > bound; });
  };
  EXPECT_EQ(late(800ms), 0);
  trial.loss = 0.05;
  EXPECT_EQ(late(1s), 0);
  // With loss and three failures at once, up to 2% of the failures are late on arbitrary seeds.
  trial.subjects = 3;
  EXPECT_LE(late(1s), 1);
  trial.cluster.shards = 2;
  EXPECT_LE(late(1s), 1);
  trial.cluster.shards = 1;
  trial.cluster.within.within = 50ms;
  EXPECT_LE(late(50ms), 1);
}

TEST(Probe, UpdateReachesEveryNode) {
  const SpreadTrial trial{.cluster = small_probe, .change = SpreadTrial::Change::update};
  for (const auto& times : trial.run()) EXPECT_LT(times.first, 500ms);
}

}  // namespace
}  // namespace starling::sim
