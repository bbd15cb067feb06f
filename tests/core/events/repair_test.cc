#include "core/events/repair.h"

#include <gtest/gtest.h>

#include "tests/core/events/log_packets.h"
#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

// Drops the first packet of a log on the tree. Its parent gets an ack, so only a repair can fill
// the hole.
bool passes_unless_first(LogCluster& cluster, int from, int to, const LogMessage& message) {
  const auto* const data = std::get_if<LogData>(&message);
  if (data == nullptr || data->repair || data->position.packet != 0) return true;
  cluster.receive(to, LogProbe{data->log, data->link, data->transmission}, from);
  return false;
}

TEST(Repair, HeavyRandomLossLosesNothing) {
  LogCluster cluster({.nodes = 12});
  Rng rng(3);
  cluster.on_log_message = [&](int, int, const LogMessage&) { return !rng.chance(0.2); };
  cluster.burst(0, 20'000);
  ASSERT_TRUE(cluster.run_until_delivered(20'000, 5s));
  for (int node = 0; node < 12; ++node) {
    EXPECT_TRUE(cluster.is_in_order(node));
    EXPECT_EQ(cluster.missed(node), 0u);
  }
}

TEST(Repair, EvictedPacketsBecomeOneExactGap) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.capacity.log_store_bytes = 1u << 20;
    options.capacity.log_ring_bytes = 1u << 16;
  }});
  cluster.burst(0, 10);
  cluster.run(1ms);
  cluster.on_log_message = [](int, int to, const LogMessage&) { return to != 2; };
  cluster.burst(0, 50'000);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(1) == 50'010; }, 2s));
  cluster.on_log_message = {};
  ASSERT_TRUE(cluster.run_until_delivered(50'010, 3s));
  EXPECT_TRUE(cluster.is_in_order(2));
  EXPECT_EQ(cluster.accounted(2), 50'010u);
  EXPECT_GT(cluster.missed(2), 30'000u);
  EXPECT_EQ(cluster.delivered(2).size(), 50'010 - cluster.missed(2) + 1);
}

TEST(Repair, HoleOfAFailedSenderBecomesAGap) {
  LogCluster cluster;
  cluster.on_log_message = [](int, int, const LogMessage& message) {
    const auto* const data = std::get_if<LogData>(&message);
    return data == nullptr || data->position.packet != 1;
  };
  for (int i = 0; i < 3; ++i) {
    cluster.burst(0, 1, 600);
    cluster.run(1ms);
  }
  cluster.stop(0);
  ASSERT_TRUE(cluster.run_until_delivered(3, 40s));
  EXPECT_TRUE(cluster.is_in_order(1));
  EXPECT_EQ(cluster.missed(1), 1u);
}

TEST(Repair, RequestWithoutTheCookieGetsOnlyAStatus) {
  LogCluster cluster;
  LogId log;
  std::vector<LogMessage> responses;
  cluster.on_log_message = [&](int, int to, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) log = data->log;
    if (to == 9) responses.push_back(message);
    return true;
  };
  cluster.burst(0, 100);
  cluster.run(1ms);
  const std::array<std::byte, 1> wanted{std::byte{3}};
  cluster.receive(1, LogRequest{.log = log, .wanted = wanted}, 9);
  cluster.run(1ms);
  ASSERT_EQ(responses.size(), 1u);
  const SyncCookie cookie = std::get<LogStatus>(responses[0]).cookie;
  cluster.receive(1, LogRequest{.log = log, .cookie = cookie, .wanted = wanted}, 9);
  cluster.run(1ms);
  EXPECT_EQ(responses.size(), 4u);
}

TEST(Repair, ConcurrentRepairsFromTwoPeersComplete) {
  LogCluster cluster({.nodes = 5});
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    return to != 0 || passes_unless_first(cluster, from, to, message);
  };
  cluster.burst(3, 3, 1'200);
  cluster.burst(4, 3, 1'200);
  EXPECT_TRUE(cluster.run_until_delivered(6, 5ms));
}

TEST(Repair, PauseIsNotTakenAsARoundTrip) {
  LogCluster cluster;
  bool responded = false;
  int requests_to_drop = 0;
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    responded |= std::holds_alternative<LogStatus>(message);
    if (std::holds_alternative<LogRequest>(message)) return requests_to_drop-- <= 0;
    return to != 2 || passes_unless_first(cluster, from, to, message);
  };
  cluster.burst(0, 3, 1'200);
  ASSERT_TRUE(cluster.run_until([&] { return responded; }, 10ms));
  cluster.pause(2, 2s);
  requests_to_drop = 1;
  EXPECT_TRUE(cluster.run_until_delivered(3, 20ms));
}

TEST(Repair, DelayedRequestOfANewMemberSkipsNoEvent) {
  LogCluster cluster({.nodes = 2});
  cluster.burst(0, 1);
  cluster.run(2s);
  std::optional<LogRequest> delayed;
  cluster.on_comparison = [](int, int, const auto&) {
    return false;
  };  // it would show the old head
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const request = std::get_if<LogRequest>(&message)) delayed = *request;
    return std::holds_alternative<LogData>(message);
  };
  cluster.start(1);
  cluster.run(50ms);
  cluster.burst(0, 1);
  ASSERT_TRUE(cluster.run_until([&] { return delayed.has_value(); }, 1s));

  // The response reaches the new member before that can repeat its request.
  const std::array wanted{std::byte{1}};
  delayed->wanted = wanted;
  cluster.on_log_message = {};
  cluster.pause(1, 500ms);
  cluster.receive(0, *delayed, 1);
  cluster.pause(1, 1ms);
  cluster.run(2s);
  ASSERT_EQ(cluster.delivered(1).size(), 1u);
  EXPECT_TRUE(cluster.is_in_order(1, 1));
}

TEST(Repair, CompletesOnASlowLink) {
  LogCluster cluster({.nodes = 2, .latency = 700ms, .configure = [](int, EngineOptions& options) {
                        options.swim.probe_interval = 5s;
                        options.swim.probe_timeout = 3s;
                      }});
  cluster.on_log_message = std::bind_front(passes_unless_first, std::ref(cluster));
  cluster.burst(0, 3, 1'200);
  EXPECT_TRUE(cluster.run_until_delivered(3, 15s));
  EXPECT_EQ(cluster.missed(1), 0u);
}

TEST(Repair, HeadBeyondThatOfTheSenderIsNotSkippedTo) {
  LogCluster cluster;
  LogId log;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) log = data->log;
    return true;
  };
  cluster.burst(0, 1);
  cluster.run(1s);
  cluster.receive(1, LogNotice{{.log = log, .head = {std::uint64_t{1} << 40, 1}}}, 99);
  cluster.run(20s);
  cluster.burst(0, 10, 600);
  EXPECT_TRUE(cluster.run_until_delivered(11, 10ms));
}

TEST(Repair, ExpiredPacketBeyondTheHeadOfTheSenderEndsItsRun) {
  LogCluster cluster;
  LogId log;
  int requests = 0;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) log = data->log;
    requests += std::holds_alternative<LogRequest>(message);
    return true;
  };
  cluster.burst(0, 1);
  cluster.run(1s);
  std::string record;
  LogData forged = test::one_event_packet(log, 0, 1'000'000, "x", record);
  forged.age_ms = UINT32_MAX - 1;
  cluster.receive(1, forged, 99);
  cluster.run(30s);
  requests = 0;
  cluster.run(10s);
  EXPECT_EQ(requests, 0);
}

TEST(Repair, RestartedSenderThatKnowsLessOfItsEarlierRunDoesNotHideAGap) {
  LogCluster cluster({.nodes = 2});
  LogId log;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) log = data->log;
    return true;
  };
  cluster.burst(0, 1, 600);
  cluster.run(100ms);
  cluster.start(0);
  cluster.run(3s);
  cluster.on_comparison = [](int, int, const ComparisonMessage&) { return false; };
  cluster.receive(1, LogNotice{{.log = log, .head = {3, 3}}}, 99);
  cluster.run(7s);
  EXPECT_EQ(cluster.missed(1), 2u);
}

TEST(Repair, SourceIsNotAskedAgainAfterAHoleWasGivenUp) {
  LogCluster cluster({.nodes = 2});
  std::size_t for_first_hole = 0, for_later_holes = 0;
  cluster.on_log_message = [&](int, int to, const LogMessage& message) {
    const auto* const request = std::get_if<LogRequest>(&message);
    if (request != nullptr && to == 9) ++(request->first == 0 ? for_first_hole : for_later_holes);
    return true;
  };
  std::string record;
  for (const std::uint64_t number : {1u, 3u, 5u})
    cluster.receive(0, test::one_event_packet({7, 1}, 1, number, "e", record), 9);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(0) == 6; }, 20s));
  EXPECT_GT(for_first_hole, 0u);
  EXPECT_EQ(for_later_holes, 0u);
}

TEST(Repair, RestartedSenderAloneDoesNotCauseAGap) {
  LogCluster cluster;
  cluster.on_log_message = [](int, int to, const LogMessage& message) {
    const auto* const data = std::get_if<LogData>(&message);
    return to != 2 || (data != nullptr && data->position.packet > 0);
  };
  cluster.burst(0, 2, 1'000);
  cluster.run(10ms);
  cluster.start(0);
  cluster.run(2s);
  cluster.on_log_message = [](int from, int to, const LogMessage&) { return from != 1 || to != 2; };
  cluster.run(2s);
  cluster.on_log_message = {};
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(2) == 2; }, 5s));
  EXPECT_EQ(cluster.missed(2), 0u);
}

TEST(Repair, RestartedSenderThatIsTheOnlyKnownPeerLeavesTimeForOthersToReturn) {
  LogCluster cluster({.nodes = 2});
  const LogId earlier{LogCluster::sender_of(0), 1};
  cluster.run(10s);
  cluster.start(0);
  cluster.receive(1, LogNotice{{.log = earlier, .head = {1, 1}}}, 0);
  cluster.receive(0, LogNotice{{.log = earlier, .head = {1, 1}, .age_ms = 5'000}}, 9);
  cluster.run(3s);
  std::string record;
  cluster.receive(1, test::one_event_packet(earlier, 0, 0, "retained", record), 9);
  cluster.run(1s);
  EXPECT_EQ(cluster.delivered(1).at(0).payload, "retained");
}

}  // namespace
}  // namespace starling
