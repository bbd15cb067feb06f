// Tests that walks over tables stop when the budget is spent, and continue (core/state/walks.h).
#include "core/state/walks.h"

#include <gtest/gtest.h>

#include "core/gossip/state.h"
#include "core/membership/leave.h"
#include "core/state/starling_peers.h"
#include "core/sync/digest_sync.h"
#include "tests/support/bare_shard.h"
#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr Budget spent_budget{.clock = [](void*) { return std::uint64_t{0}; }};

int rows_in_slice(const Walks& walks) {
  int rows = 0;
  for (Slice slice(walks); slice.take(row_cost::remove);) ++rows;
  return rows;
}

TEST(Walks, SpentBudgetAllowsOneStepAlsoBetweenPolls) {
  Walks walks;
  for (const auto& [budget, rows] : {std::pair(spent_budget, 16), {Budget{}, 256}}) {
    walks.begin_poll(budget);
    EXPECT_EQ(rows_in_slice(walks), rows);
    walks.end_poll();
    EXPECT_EQ(rows_in_slice(walks), rows);
  }
}

// Polls every 100 microseconds, and returns the highest result of `work` after a poll.
std::size_t peak_per_poll(LoneNode& node, Duration duration,
                          const std::function<std::size_t()>& work) {
  node.budget = spent_budget;
  work();
  std::size_t peak = 0;
  for (const Instant end = node.now() + duration; node.now() < end;) {
    node.receive_burst({}, 0, 100us);
    peak = std::max(peak, work());
  }
  return peak;
}

TEST(Walks, SurplusGossipSendsOneRoundPerStep) {
  ScriptedCluster cluster({.peers = 1'000, .warm_up = 0s});
  std::size_t total = 0;
  EXPECT_LE(peak_per_poll(cluster.lone(), 300ms,
                          [&] {
                            const std::size_t packets = cluster.lone().take_packets().size();
                            total += packets;
                            return packets;
                          }),
            6U);
  EXPECT_GT(total, 30U);
}

TEST(Walks, SurplusGossipWithoutTargetsSamplesOncePerStep) {
  const EngineOptions options = scripted_options();
  BareShard shard(options);
  host(shard.membership(), {}, {options.name, options.advertise, {}});
  for (int number = 0; number < 500; ++number) {
    const std::string name = ScriptedCluster::name(number);
    apply_alive(shard.membership(), {}, Peer{name}.alive(1), {});
    apply_dead(shard.membership(), {}, dead(name, 1, name), 0);
  }
  std::vector<TxPacket> tx(256);
  shard.state().out.lend(tx);
  const auto random_after = [&](const auto& step) {
    shard.state().rng = Rng(1);
    step(*shard.components().gossip, Instant{1s});
    return shard.state().rng.next();
  };
  const auto surplus = [](GossipState& gossip, Instant now) {
    on_timer(gossip, now, gossip.timer(GossipTimer::gossip_surplus));
  };
  EXPECT_NE(random_after(surplus), random_after(gossip_round));
  shard.state().walks.begin_poll(spent_budget);
  EXPECT_EQ(random_after(surplus), random_after(gossip_round));
}

TEST(Walks, DeathReachesAllSuccessorsInSteps) {
  ScriptedCluster cluster({.peers = 200});
  cluster.lone().budget = spent_budget;
  cluster.lone().receive_message(dead("p0", 1, "p1"));
  EXPECT_LT(cluster.lone().take_packets().size(), 16U);
  cluster.run(1ms);
  EXPECT_EQ(cluster.counters().urgent_packets, 199U);
}

TEST(Walks, GossipRoundDoesNotRetireDeathBetweenSteps) {
  ScriptedSetup setup{.peers = 8};
  setup.options.swim.gossip_nodes = 4;
  ScriptedCluster cluster(setup);
  cluster.lone().budget = spent_budget;
  cluster.lone().receive_message(dead("p0", 1, "p1"));
  cluster.run(1ms);
  EXPECT_EQ(cluster.counters().urgent_packets, 7U);
}

TEST(Walks, LeaveOfGatewayKeepsItsCursorAndEndsItsWalk) {
  EngineOptions options = scripted_options();
  options.capacity.hosted_max = 40;
  BareShard shard(options);
  MembershipState& membership = shard.membership();
  for (int number = 0; number < 40; ++number)
    host(membership, {}, {ScriptedCluster::name(number), options.advertise, {}});
  apply_alive(membership, {}, Peer{"peer"}.alive(1), {});
  leave_all(membership, {}, 1);
  apply_dead(membership, {}, dead("peer", 1, "peer"), 0);
  shard.state().walks.begin_poll(spent_budget);
  leave_more(membership, {});
  EXPECT_EQ(membership.leaving.next, 16U);
  for (std::uint32_t index = 0; index < 40; ++index) {
    Hosted& member = shard.state().hosted.at(index);
    while (member.leave != LeaveStage::left) leave_due(membership, {}, member);
  }
  // The walk would make members leave that are hosted later.
  EXPECT_TRUE(shard.state().walks.queued().empty());
}

TEST(Walks, SpentBudgetSpreadsSearchForLoadSourceOverAttempts) {
  EngineOptions options = scripted_options();
  options.capacity.members_max = 40'000;
  BareShard shard(options);
  ShardState& state = shard.state();
  host(shard.membership(), {}, {options.name, options.advertise, {}});
  apply_alive(shard.membership(), {}, Peer{"peer"}.alive(1), {});
  while (state.members.size() < options.capacity.members_max) {
    const std::string name = std::to_string(state.members.size());
    state.peers.insert(state.rng, state.members.insert(hash_name(name), name));
  }
  state.join_evidence.table_loading = true;
  const auto successes = [&] {
    int count = 0;
    for (int attempt = 0; attempt < 30; ++attempt) {
      continue_loading(shard.sync(), {});
      count += std::exchange(shard.sync().digest_sync->summary_requests[0], {}).peer.port != 0;
    }
    return count;
  };
  EXPECT_EQ(successes(), 30);
  state.walks.begin_poll(spent_budget);
  EXPECT_NEAR(successes(), 15, 14);
}

TEST(Walks, NameIndexGrowsInStepsWhileMembersAreReplaced) {
  constexpr std::uint32_t rows = 4 * compact_table_rows;
  constexpr std::size_t slab_bytes = 4 << 20;
  std::vector<std::byte> memory(MemberTable::footprint(rows, slab_bytes) + cache_line_bytes);
  Arena arena(memory);
  MemberTable table(arena, rows, slab_bytes, HashKey(1));
  std::vector<std::string> names;
  const auto insert = [&] {
    const std::string& name = names.emplace_back(std::to_string(names.size()));
    table.insert(hash_name(name), name);
  };
  while (table.size() < compact_table_rows) insert();
  const std::vector<std::byte> before = memory;
  insert();
  std::size_t changed_bytes = 0;
  for (std::size_t at = 0; at < memory.size(); ++at) changed_bytes += memory[at] != before[at];
  EXPECT_LT(changed_bytes, 1'000U);
  std::set<std::string> erased;
  for (Rng rng(1); table.size() < 2 * compact_table_rows;) {
    const Slot slot{rng.below(table.size())};
    erased.emplace(table.name(slot));
    table.erase(slot);
    insert();
    insert();
  }
  for (const std::string& name : names)
    ASSERT_NE(table.find(hash_name(name), name).has_value(), erased.contains(name)) << name;
}

TEST(Walks, ReaperRemovesAllMembersInSteps) {
  ScriptedSetup setup{.peers = 500, .warm_up = 0s};
  setup.options.serf.reap_interval = 100ms;
  setup.options.serf.reconnect_timeout = setup.options.serf.tombstone_timeout = 10ms;
  ScriptedCluster cluster(setup);
  for (int peer = 0; peer < setup.peers; ++peer)
    cluster.deliver(dead(cluster.name(peer), 1, cluster.name(peer)));
  EXPECT_LE(
      peak_per_poll(cluster.lone(), 150ms, [&] { return cluster.lone().take_events().size(); }),
      32U);
  EXPECT_EQ(cluster.stats().members, 1U);
}

TEST(Walks, SuccessorRebuildSpansPollsWhileMembersLeave) {
  ScriptedCluster cluster({.peers = 1'000, .detect = "1s", .warm_up = 999ms});
  cluster.lone().budget = spent_budget;
  cluster.lone().receive_burst({}, 0, 1ms);
  int left = 0;
  for (; left < 500 && !cluster.explain("p999").observed; ++left)
    cluster.deliver(dead(cluster.name(left), 1, cluster.name(left)));
  EXPECT_GT(left, 4);
  cluster.run(1ms);
  for (int peer = left; peer < 1'000; ++peer)
    EXPECT_TRUE(cluster.explain(cluster.name(peer)).observed);
}

TEST(Walks, SpentBudgetDoesNotDelayDetection) {
  const auto detection_time = [](const Budget& budget, bool exits) {
    ScriptedCluster cluster(
        {.peers = 1'000, .first_detect = "1s", .abilities = ability_extensions});
    cluster.lone().budget = budget;
    const Instant began = cluster.now();
    exits ? cluster.kill(0) : cluster.silence(0);
    EXPECT_TRUE(cluster.run_until_failed("p0", 1s));
    return cluster.now() - began;
  };
  for (const bool exits : {false, true})
    EXPECT_LE(detection_time(spent_budget, exits), detection_time({}, exits) + 1ms) << exits;
}

TEST(Walks, FewStarlingPeersAreFoundWithoutReadingSerfPeers) {
  const EngineOptions options = scripted_options();
  BareShard shard(options);
  host(shard.membership(), {}, {options.name, options.advertise, {}});
  for (int number = 0; number < 1'000; ++number) {
    const std::string name = ScriptedCluster::name(number);
    const Peer peer{name};
    Alive alive = peer.alive(1);
    if (number % 400 == 0) alive.abilities = ability_extensions;
    apply_alive(shard.membership(), {}, alive, {});
  }
  apply_dead(shard.membership(), {}, dead("p400", 1, "p400"), 0);
  std::multiset<std::string_view> read;
  std::array<Slot, 3> chosen{};
  const auto excluded = [&](Slot slot) {
    return *read.insert(shard.state().members.name(slot)) != "p800";
  };
  EXPECT_EQ(StarlingPeers(shard.state()).sample(chosen, excluded), 1U);
  EXPECT_EQ(read, (std::multiset<std::string_view>{"p0", "p800"}));
}

}  // namespace
}  // namespace starling::test
