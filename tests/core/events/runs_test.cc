#include "core/events/runs.h"

#include <gtest/gtest.h>

#include "tests/core/events/log_packets.h"
#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

// Gives nodes 1 and 2 the packets that node 0 sent between its snapshot and its revert.
LogId forget_packets(LogCluster& cluster, std::uint64_t count) {
  LogData first;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) first = *data;
    return true;
  };
  cluster.send(0, "saved");
  cluster.run(100ms);
  cluster.on_log_message = {};
  std::string record;
  for (std::uint64_t number = 1; number <= count; ++number) {
    LogData packet = test::one_event_packet(first.log, first.epoch, number, "old", record);
    packet.nonce = 1;
    for (const int node : {1, 2}) cluster.receive(node, packet, 9);
  }
  cluster.run(1ms);
  return first.log;
}

TEST(Runs, ForgedRunWithTheHighestEpochDoesNotSilenceItsSender) {
  LogCluster cluster;
  LogId forged = forget_packets(cluster, 0);
  ++forged.run;
  std::string record;
  for (const int node : {1, 2})
    cluster.receive(node, test::one_event_packet(forged, UINT64_MAX, 0, "forged", record), 9);
  cluster.run(1s);
  cluster.send(0, "real");
  cluster.run(20s);
  for (const int node : {1, 2}) EXPECT_EQ(cluster.delivered(node).back().payload, "real");
}

TEST(Runs, RevertedSenderLosesNoEventWhetherItSendsFewerPacketsOrMore) {
  for (const std::size_t events : {1, 3, 20}) {
    LogCluster cluster;
    forget_packets(cluster, 3);
    cluster.burst(0, events, 1'100);
    cluster.run(20s);
    EXPECT_EQ(cluster.counters(0).runs_reverted, 1u);
    for (const int node : {0, 1, 2}) {
      std::vector<std::string> expected, payloads;
      for (std::size_t i = 0; i < events; ++i) expected.push_back(LogCluster::numbered(i, 1'100));
      for (const test::Delivered& each : cluster.delivered(node)) {
        if (each.payload.size() == 1'100) payloads.push_back(each.payload);
      }
      EXPECT_TRUE(payloads == expected) << payloads.size() << " of " << events << " at " << node;
    }
  }
}

TEST(Runs, MemberThatHasOnlyItsPlaceReportsTheFirstPacketThatItCouldNotVerify) {
  LogCluster cluster({.nodes = 1, .configure = [](int, EngineOptions& options) {
                        options.events.joined_at = Instant{};
                        options.events.places = {{.log = {7, 1}, .position = {5, 5}, .nonce = 10}};
                      }});
  std::optional<std::uint64_t> conflict;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const each = std::get_if<LogConflict>(&message)) conflict = each->packet;
    return true;
  };
  std::string record;
  for (const std::uint64_t number : {2u, 5u}) {
    LogData packet = test::one_event_packet({7, 1}, 0, number, "new", record);
    packet.previous_nonce = 11;
    cluster.receive(0, packet, 9);
    cluster.run(1ms);
  }
  EXPECT_EQ(conflict, 2u);
  EXPECT_EQ(cluster.accounted(0), 0u);
}

TEST(Runs, IdleSenderLearnsOfItsRevertFromTheHeads) {
  LogCluster cluster;
  const LogId reverted = forget_packets(cluster, 3);
  cluster.run(10s);
  EXPECT_EQ(cluster.counters(0).runs_reverted, 1u);
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    const auto* const data = std::get_if<LogData>(&message);
    EXPECT_TRUE(data == nullptr || data->log != reverted);
    return true;
  };
  cluster.send(0, "new");
  cluster.run(1s);
  EXPECT_EQ(cluster.delivered(1).back().payload, "new");
}

TEST(Runs, MemberThatMissedTheForgottenPacketGetsAGapInsteadOfARepeat) {
  LogCluster cluster;
  const LogId reverted = forget_packets(cluster, 0);
  std::string record;
  LogData forgotten = test::one_event_packet(reverted, 0, 1, "forgotten", record);
  forgotten.nonce = 1;
  cluster.receive(1, forgotten, 9);
  for (const char* payload : {"first", "second"}) {
    cluster.send(0, payload);
    cluster.run(10s);
    EXPECT_EQ(cluster.missed(2), 1u);
    for (const int node : {1, 2})
      EXPECT_EQ(std::ranges::count(cluster.delivered(node), payload, &test::Delivered::payload), 1);
  }
}

TEST(Runs, ReorderedPacketsOfTwoVersionsAreNotMixed) {
  for (const std::uint64_t first_of_other : {1u, 2u}) {
    LogCluster cluster({.nodes = 1});
    std::string record;
    for (const std::uint64_t number : {0u, 2u, 1u}) {
      LogData packet = test::one_event_packet({7, 1}, 0, number, "e", record);
      packet.nonce = number < first_of_other ? 10 : 11;
      if (number > 0) packet.previous_nonce = packet.nonce;
      cluster.receive(0, packet, 9);
    }
    cluster.run(1s);
    EXPECT_EQ(cluster.missed(0), 2u);
  }
}

TEST(Runs, RestartedMemberDoesNotRepeatAResentPacketThatItCannotVerify) {
  LogCluster cluster({.nodes = 1, .configure = [](int, EngineOptions& options) {
                        options.events.joined_at = Instant{-1h};
                        options.events.places = {
                            {.log = {7, 1}, .position = {5, 5}, .appended_at = Instant{-1min}}};
                      }});
  std::string record;
  cluster.receive(0, LogData{.log = {7, 2}, .epoch = 1, .age_ms = 90'000, .previous_nonce = 1}, 9);
  for (const std::uint64_t number : {0u, 1u}) {
    LogData packet = test::one_event_packet({7, 2}, 1, number, std::to_string(number), record);
    ++packet.position.packet;
    packet.age_ms = number == 0 ? 90'000 : 0;
    cluster.receive(0, packet, 9);
  }
  cluster.run(11s);  // the member first waits for a peer's heads
  ASSERT_EQ(cluster.missed(0), 1u);
  EXPECT_EQ(cluster.delivered(0).back().payload, "1");
}

TEST(Runs, GapCountsTheForgottenEventsWhoseNumbersNewOnesHaveTaken) {
  LogCluster cluster({.nodes = 1});
  cluster.run(1min);
  std::string record;
  for (const std::uint64_t number : {0u, 2u, 1u}) {
    LogData packet = test::one_event_packet({7, 1}, 0, number, "e", record);
    packet.nonce = number == 0 ? 10 : 11;
    packet.previous_nonce = number == 0 ? 0 : 11;
    packet.age_ms = number == 0 ? 0 : 30'000;
    cluster.receive(0, packet, 9);
    cluster.run(10ms);
  }
  cluster.run(1s);
  EXPECT_EQ(cluster.missed(0), 3u);
}

}  // namespace
}  // namespace starling
