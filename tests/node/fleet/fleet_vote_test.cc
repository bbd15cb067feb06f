#include "node/fleet/fleet_vote.h"

#include <ranges>

#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

struct FleetVoteTest : WholeFleetTest {
  bool form_with_fast_detection(std::string letters) {
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    detect = "1s";
    return form(std::move(letters));
  }
};

TEST_F(FleetVoteTest, HalfOfACellFailsFastAndIsolatesNoSurvivor) {
  const std::pair<const char*, std::vector<std::size_t>> cases[] = {
      {"Aaaabbbb", {4, 5}}, {"Aaaabbbb", {6, 7}},    {"Aaaabbbb", {4, 5, 6}},
      {"Aaaaaabb", {6}},    {"Aabbbbbb", {2, 4, 6}}, {"Aaaabbbb", {1, 2}}};
  for (const auto& [layout, victims] : cases) {
    SCOPED_TRACE(layout + testing::PrintToString(victims));
    ASSERT_TRUE(form_with_fast_detection(layout));
    for (const std::size_t victim : victims) cut_power(victim);
    EXPECT_TRUE(within(3s, [&] {
      return std::ranges::all_of(world.running_nodes(), [&](sim::NodeId node) {
        return std::ranges::all_of(victims, [&](std::size_t victim) {
          return status_at(index_of(node), victim) == MemberStatus::failed &&
                 !retains(index_of(node), victim);
        });
      });
    }));
    run_for(1min);
    for (const sim::NodeId node : world.running_nodes())
      EXPECT_FALSE(was_isolated(index_of(node))) << index_of(node);
  }
}

struct BackboneVoteTest : WholeFleetTest {
  BackboneVoteTest()
      : WholeFleetTest({.nodes = 24,
                        .backbones = true,
                        .log_store_bytes = 256u << 10,
                        .stats_interval = {},
                        .checked = false}) {}
};

TEST_F(BackboneVoteTest, MostBridgesFailFastIfTheyStandForAMinorityOfTheFleet) {
  detect = "1s";
  ASSERT_TRUE(form("Aaaaaaaaaaaaaaabbbcccddd"));
  for (std::size_t victim = 15; victim < cells.size(); ++victim) cut_power(victim);
  EXPECT_TRUE(within(4s, [&] {
    return std::ranges::all_of(std::views::iota(15uz, cells.size()), [&](std::size_t victim) {
      return status_at(1, victim) == MemberStatus::failed && !retains(1, victim);
    });
  }));
  run_for(1min);
  for (const sim::NodeId node : world.running_nodes()) {
    EXPECT_EQ(std::ranges::count(world.host(node)->node.incident_list.report().open, "cut-off",
                                 &incidents::Incident::kind),
              0);
  }
}

TEST_F(FleetVoteTest, MembersThatRestartInAnotherCellFailFastInTheirFormerOne) {
  ASSERT_TRUE(form_with_fast_detection("Aaaaabbb"));
  for (const std::size_t mover : {6, 7}) {
    cells[mover] = 'a';
    boot(mover);
  }
  const member::MembersMirror& former = host(5)->node.member().mirror();
  EXPECT_TRUE(within(3s, [&] { return former.living() == 1; }));
}

TEST_F(FleetVoteTest, DirectoryThatFailsWithMostOfItsCellIsolatesNoSurvivor) {
  zones = "xxxyyyyy";
  for (const char* const time : {"", "1s", "60s"}) {
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    detect = time;
    ASSERT_TRUE(form("AaaBbbbb"));
    run_for(2min);
    for (const std::size_t victim : {3, 4, 5}) cut_power(victim);
    run_for(2min);
    for (const std::size_t survivor : {6, 7}) EXPECT_FALSE(was_isolated(survivor)) << time;
  }
}

TEST_F(FleetVoteTest, DirectoryVotesAgainAfterMostOfTheFleetHasFailedAndReturned) {
  ASSERT_TRUE(form_with_fast_detection("Abbbbbbb"));
  for (std::size_t machine = 3; machine < size; ++machine) cut_power(machine);
  run_for(5min);
  for (std::size_t machine = 1; machine < size; ++machine) boot(machine);
  run_for(2min);
  bool supported = false;
  Call::Options options = fleet_at(1).vote.majority_call();
  options.on_end = [&](std::string_view error) { supported = error.empty(); };
  const Call call(fleet_at(1).channels, std::move(options));
  EXPECT_TRUE(within(1s, [&] { return supported; }));
}

TEST_F(FleetVoteTest, MemberThatLosesOnlyItsCellIsIsolatedAndAccusesNoPeer) {
  ASSERT_TRUE(form_with_fast_detection("Aaaabbbb"));
  block([](std::size_t one, std::size_t other) { return one % size == 7 && other % size >= 4; });
  EXPECT_TRUE(within(2s, [&] { return was_isolated(7); }));
  run_for(2s);
  for (const std::size_t peer : {4, 5, 6}) EXPECT_EQ(status_at(7, peer), MemberStatus::alive);
}

TEST_F(FleetVoteTest, DirectoryInTheMinorityDoesNotSupportItsSide) {
  ASSERT_TRUE(form_with_fast_detection("Abbbbbbb"));
  cut_off(3);
  EXPECT_TRUE(within(2s, [&] { return was_isolated(1) && was_isolated(2); }));
  run_for(2s);
  for (std::size_t peer = 3; peer < size; ++peer)
    EXPECT_EQ(status_at(1, peer), MemberStatus::alive);
}

TEST_F(FleetVoteTest, PartitionThatEndsDuringAVoteFailsNoMemberOfTheMajority) {
  ASSERT_TRUE(form_with_fast_detection("Abbbbbbb"));
  for (Duration outage = 1s; outage < 3s; outage += 50ms) {
    cut_off(3);
    run_for(outage);
    world.links().heal_all();
    ASSERT_FALSE(within(20s, [&] {
      return std::ranges::any_of(std::views::iota(3uz, size), [&](std::size_t peer) {
        return status_at(1, peer) != MemberStatus::alive;
      });
    })) << outage / 1ms;
  }
}

TEST_F(FleetVoteTest, MemberWithoutAnyPeerIsIsolatedWithinTwoDetectionTimes) {
  ASSERT_TRUE(form_with_fast_detection("Aaaabbbb"));
  isolate(7);
  EXPECT_TRUE(within(2s, [&] { return was_isolated(7); }));
}

}  // namespace
}  // namespace starling::fleet
