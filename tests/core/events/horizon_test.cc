#include "core/events/horizon.h"

#include <gtest/gtest.h>

#include <set>

#include "core/events/messages.h"
#include "tests/core/events/log_packets.h"
#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

constexpr Budget spent_budget{.clock = [](void*) { return std::uint64_t{0}; }};

// The parameter is the number of shards.
class FullLogTables : public testing::TestWithParam<std::uint32_t> {
 protected:
  // Sends one event of each of 100 new senders to the nodes from `first` on.
  void turn_over(int first, Duration interval) {
    for (int count = 0; count < 100; ++count) {
      send_to(first, 4);
      cluster.run(interval);
    }
  }
  static LogId log_of(std::uint64_t sender) { return {sender * 0x9e37'79b9'7f4a'7c15, 1}; }
  void send_to(int first, int end) {
    std::string record;
    const LogId log = log_of(++senders);
    for (int node = first; node < end; ++node)
      cluster.receive(node, test::one_event_packet(log, 1, 0, "x", record), 9);
  }
  // Separates the nodes below `first` from the others.
  void cut(int first) {
    const auto passes = [first](int from, int to, const auto&) {
      return (from < first) == (to < first);
    };
    cluster.on_log_message = passes;
    cluster.on_comparison = passes;
  }
  void resize_first(std::uint32_t logs) {
    first_logs_max = logs;
    cluster.start(0);
    cluster.run(5s);
  }
  std::size_t open_gaps(int node) const {
    return static_cast<std::size_t>(std::ranges::count(
        cluster.delivered(node), events::Gap::any_sender, &test::Delivered::gap_sender));
  }

  static std::uint64_t wall_us(void* error, Instant now) {
    return static_cast<std::uint64_t>(
        (std::chrono::years(60) + now.time_since_epoch() + *static_cast<Duration*>(error)) / 1us);
  }
  // Restarts the first node, which has joined just before its stop, with a wrong clock.
  void resume_first(Duration downtime, Duration clock_error) {
    clock_errors[0] = clock_error;
    first_events.joined_at = Instant{-(downtime + clock_error)};
    first_events.downtime = {downtime + clock_error, wall_us(&clock_errors[0], cluster.now())};
    cluster.start(0);
  }

  std::uint64_t senders = 0;
  std::array<Duration, 4> clock_errors{};
  EventOptions first_events;
  std::uint32_t first_logs_max = 16, other_logs_max = 16;
  LogCluster cluster{
      {.nodes = 4, .shards = GetParam(), .configure = [this](int node, EngineOptions& options) {
         options.capacity.logs_max = node == 0 ? first_logs_max : other_logs_max;
         options.environment = {.wall_us = wall_us, .context = &clock_errors[node]};
         if (node == 0) options.events = first_events;
       }}};
};
INSTANTIATE_TEST_SUITE_P(Shards, FullLogTables, testing::Values(1u, 2u));

TEST_P(FullLogTables, SteadyTurnoverCausesNoGapEvenWithAJoinAndAShortOutage) {
  turn_over(0, 8s);
  resize_first(16);
  cut(1);
  send_to(1, 4);
  cluster.run(20s);
  cut(0);
  turn_over(0, 8s);
  for (int node = 0; node < 4; ++node) {
    EXPECT_EQ(cluster.missed(node), 0u);
    EXPECT_EQ(cluster.accounted(node), node == 0 ? 101u : 201u);
  }
}

TEST_P(FullLogTables, BothSidesOfALongPartitionReceiveAGap) {
  cluster.run(5s);
  cut(2);
  send_to(0, 2);
  turn_over(2, 4s);
  ASSERT_EQ(cluster.missed(3), 0u);
  cut(0);
  cluster.run(300s);
  for (int node = 0; node < 4; ++node) {
    EXPECT_GE(open_gaps(node), 1u);
    EXPECT_LE(open_gaps(node), 2u);
  }
}

TEST_P(FullLogTables, LargerTableReceivesAGapForWhatItsPeersHaveForgotten) {
  resize_first(1'024);
  cut(1);
  turn_over(1, 4s);
  cut(0);
  cluster.run(120s);
  EXPECT_GE(open_gaps(0), 1u);
}

TEST_P(FullLogTables, BurstThatBuriesAMissedEventIsAGapAndThenEnds) {
  resize_first(1'024);
  send_to(3, 4);
  turn_over(0, 1ms);
  cluster.run(60s);
  const std::uint64_t evicted = cluster.counters(1).logs_evicted;
  const std::size_t missed = cluster.missed(1);
  for (int node = 0; node < 3; ++node) EXPECT_GE(open_gaps(node), 1u);
  cluster.run(120s);
  EXPECT_EQ(cluster.counters(1).logs_evicted, evicted);
  EXPECT_EQ(cluster.missed(1), missed);
}

TEST_P(FullLogTables, EvictionBesideAStoppedApplicationIsAGap) {
  cluster.events_per_ms[0] = 0;
  cluster.burst(1, 3'000, 2'000);
  turn_over(0, 4s);
  cluster.events_per_ms.clear();
  cluster.run(15s);
  EXPECT_GE(open_gaps(0), 1u);
  EXPECT_EQ(open_gaps(2), 0u);
}

TEST_P(FullLogTables, LongDowntimeIsAGapOnlyForTheRestartedMember) {
  cluster.stop(0);
  turn_over(1, 4s);
  first_events = {.joined_at = Instant{-400s}, .downtime = {400s}};
  cluster.start(0);
  cluster.run(300s);
  EXPECT_GE(open_gaps(0), 1u);
  EXPECT_LE(open_gaps(0), GetParam());
  EXPECT_EQ(cluster.missed(1), 0u);
}

TEST_P(FullLogTables, SlowClockDoesNotHideALongDowntime) {
  cluster.stop(0);
  turn_over(1, 4s);
  resume_first(400s, -399s);
  cluster.run(90s);
  EXPECT_GE(open_gaps(0), 1u);
  EXPECT_EQ(cluster.missed(1), 0u);
}

TEST_P(FullLogTables, FastClockDoesNotMakeAShortDowntimeAGap) {
  turn_over(0, 4s);
  for (std::uint64_t sender = 1; sender <= senders; ++sender) {
    first_events.places.push_back(
        {.log = log_of(sender),
         .epoch = 1,
         .position = {1, 1},
         .appended_at = Instant{-1h - 4s * static_cast<int>(senders + 1 - sender)}});
  }
  resume_first(1s, 1h);
  cluster.run(60s);
  EXPECT_EQ(open_gaps(0), 0u);
}

TEST_P(FullLogTables, CorrectionOfTheDowntimeReachesEveryLogInSteps) {
  first_logs_max = other_logs_max = 2'048;
  for (int node = 1; node < 4; ++node) cluster.start(node);
  cluster.run(20s);
  cluster.stop(0);
  for (std::uint64_t sender = 1; sender <= 1'000; ++sender) {
    first_events.places.push_back(
        {.log = log_of(sender), .epoch = 1, .position = {1, 1}, .appended_at = Instant{-1h - 2s}});
  }
  cluster.budget = spent_budget;
  cluster.on_comparison = [](int, int, const auto&) { return false; };
  resume_first(1s, 1h);
  cluster.run(10s);
  std::set<std::uint64_t> young;
  cluster.on_comparison = [&](int from, int, const ComparisonMessage& message) {
    const auto* const step = std::get_if<PullStep>(&message.body);
    const auto* const page = step != nullptr ? std::get_if<PageResponse>(&step->body) : nullptr;
    if (page == nullptr || from != 0) return true;
    Packed<ComparedHead>{page->entries}.for_each([&](const ComparedHead& head) {
      if (head.end.age_ms < 60'000) young.insert(head.end.log.sender);
    });
    return true;
  };
  cluster.run_until([&] { return young.size() == 1'000; }, 10s);
  EXPECT_EQ(young.size(), 1'000u);
}

TEST_P(FullLogTables, OffersReachTheOldestLogInSteps) {
  resize_first(4'096);
  cluster.send(0, "own");
  cluster.run(1s);
  cut(1);
  while (senders < 3'000) {
    send_to(0, 1);
    cluster.run(1ms);
  }
  cluster.budget = spent_budget;
  int offers = 0;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    offers += std::holds_alternative<LogOffer>(message);
    return false;
  };
  cluster.command(0, commands::OfferLogs{});
  cluster.run(100ms);
  EXPECT_EQ(offers, 1);
}

TEST(Horizon, ReturningCellCausesAGapUnlessTheOlderHalfHasAFleetLog) {
  for (const bool has_fleet_log : {false, true}) {
    EngineOptions options = test::LoneNode::options_named("bridge");
    options.fleet_label = "fleet";
    options.capacity.logs_max = 2'048;
    options.events.joined_at = Instant{-2h};
    for (std::uint64_t sender = 1; sender <= options.capacity.logs_max; ++sender) {
      const bool fleet = has_fleet_log && sender == options.capacity.logs_max;
      options.events.places.push_back({.log = {sender, fleet ? LogId::fleet_bit : 1},
                                       .epoch = 1,
                                       .position = {1, 1},
                                       .appended_at = Instant{-1h}});
    }
    test::LoneNode node(options);
    node.budget = spent_budget;
    node.advance(1min);
    ASSERT_EQ(node.stats().counters.log_events_missed, 0u);
    node.command({1, commands::SetCellBranch{0, 1, {LogCluster::endpoint(1)}}});
    node.advance(1min);
    EXPECT_EQ(node.stats().counters.log_events_missed > 0, !has_fleet_log);
  }
}

TEST_P(FullLogTables, SmallerTableReceivesAGapForALateEventThatItsPeersStillTake) {
  other_logs_max = 1'024;
  for (int node = 1; node < 4; ++node) cluster.start(node);
  cluster.run(5s);
  cut(3);
  send_to(3, 4);
  // Only the first event is news after the partition.
  turn_over(0, 4s);
  cut(0);
  cluster.run(120s);
  EXPECT_GE(open_gaps(0), 1u);
}

TEST_P(FullLogTables, PartitionThatHealsJustAfterARestartIsAGapForTheOtherSide) {
  cut(1);
  turn_over(1, 4s);
  first_events = {.joined_at = Instant{-400s}, .downtime = {1s}};
  cluster.start(0);
  cut(0);
  cluster.run(120s);
  EXPECT_GE(open_gaps(1), 1u);
}

TEST_P(FullLogTables, LateHeadOnAnyShardIsComparedWithTheHorizonOfAPeer) {
  other_logs_max = 1'024;
  for (int node = 1; node < 4; ++node) cluster.start(node);
  for (int round = 0; round < 4; ++round) {  // the shard of the late log varies
    cluster.run(5s);
    cut(3);
    send_to(3, 4);
    turn_over(0, 4s);
    const std::size_t before = open_gaps(0);
    cluster.on_comparison = [](int from, int to, const auto&) {
      return std::min(from, to) != 0 || std::max(from, to) != 3;
    };
    cluster.on_log_message = [](int, int, const auto&) { return true; };
    cluster.run(120s);
    EXPECT_GT(open_gaps(0), before) << round;
  }
}

}  // namespace
}  // namespace starling
