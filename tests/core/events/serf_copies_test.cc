#include "core/events/serf_copies.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::literals;
using test::LogCluster;

// Records the user events that are gossiped to node 9.
void record_copies(LogCluster& cluster, std::map<int, test::ByteVector>& by_node) {
  cluster.on_other_message = [&](int from, int to, Bytes message) {
    if (to == 9 && message.size() > 2 &&
        message[0] == std::byte{static_cast<int>(MessageType::user)} &&
        message[1] == std::byte{static_cast<int>(SerfType::user_event)}) {
      by_node[from] = test::to_vector(message);
    }
  };
}

TEST(SerfCopies, EveryMemberGossipsTheCopyToSerfPeers) {
  LogCluster cluster({.shards = 2});
  std::map<int, test::ByteVector> copies;
  record_copies(cluster, copies);
  for (int node = 0; node < 3; ++node) cluster.add_serf_peer(node, 9);
  cluster.burst(0, 1);
  cluster.run(1s);
  EXPECT_EQ(copies.size(), 3u);
  EXPECT_EQ(cluster.accounted(1), 1u);
}

TEST(SerfCopies, AgeIncludesTheTimeInTheGossipQueue) {
  LogCluster cluster({.nodes = 1});
  std::map<int, test::ByteVector> copies;
  record_copies(cluster, copies);
  cluster.burst(0, 1);
  cluster.run(3s);
  cluster.add_serf_peer(0, 9);
  ASSERT_TRUE(cluster.run_until([&] { return copies.contains(0); }, 500ms));
  EXPECT_NEAR(read_message<LogHead>(Bytes(copies[0]).last(log_head_bytes))->age_ms, 3'250, 255);
}

TEST(SerfCopies, CopyIsRelayedOnlyIfItEndsWithItsParts) {
  LogCluster sender({.nodes = 1});
  std::map<int, test::ByteVector> sent;
  record_copies(sender, sent);
  sender.add_serf_peer(0, 9);
  sender.burst(0, 1);
  sender.run(500ms);
  for (const bool forged : {false, true}) {
    test::ByteVector copy = sent.at(0);
    const auto key = [&](std::string_view name) {
      return std::ranges::search(copy, as_bytes(name)).begin();
    };
    if (forged) std::rotate(key("\xa7Payload"), key("\xa1^"), copy.end());
    LogCluster cluster({.nodes = 2});
    std::map<int, test::ByteVector> relayed;
    record_copies(cluster, relayed);
    cluster.add_serf_peer(1, 9);
    cluster.receive(1, copy, 9);
    cluster.run(1s);
    EXPECT_EQ(relayed.contains(1), !forged);
  }
}

TEST(SerfCopies, AuxiliaryEventHasACopyOnlyOnRequestAndWithoutItsStamp) {
  LogCluster cluster({.shards = 2});
  std::map<int, test::ByteVector> copies;
  record_copies(cluster, copies);
  for (int node = 0; node < 3; ++node) cluster.add_serf_peer(node, 9);
  const std::string stamp(event_stamp_bytes_max, 's');
  cluster.send(0, "p", {.stamp = as_bytes(stamp), .auxiliary = true});
  cluster.run(500ms);
  EXPECT_TRUE(copies.empty());
  cluster.send(0, "p", {.stamp = as_bytes(stamp), .auxiliary = true, .for_serf = true});
  cluster.run(500ms);
  EXPECT_EQ(copies.size(), 3u);
  EXPECT_LT(copies[1].size(), 100u);
  EXPECT_EQ(cluster.auxiliary(1).size(), 2u);
  EXPECT_EQ(cluster.accounted(1), 0u);
}

TEST(SerfCopies, CopyFromBeforeTheJoinIsDeliveredOnlyForAReplay) {
  for (const bool replay : {false, true}) {
    LogCluster cluster;
    cluster.burst(0, 1);
    cluster.run(2s);
    cluster.start(2);
    cluster.command(2, commands::Join{.at = LogCluster::endpoint(9), .ignore_old = !replay});
    cluster.run(1ms);
    std::array<std::byte, 256> head_buffer, parts_buffer, buffer;
    Writer head(head_buffer), parts(parts_buffer), copy(buffer);
    write_fields(LogHead{.log = {LogCluster::sender_of(8), 1}, .head = {1, 1}, .age_ms = 500},
                 head);
    put_event_part(EventPart::log, head.written(), parts);
    copy.u8(std::to_underlying(MessageType::user));
    encode(UserEvent{.time = LamportTime{9},
                     .name = "e",
                     .payload = as_bytes("old"sv),
                     .parts = parts.written()},
           copy);
    cluster.receive(2, copy.written(), 9);
    cluster.run(5s);
    EXPECT_EQ(std::ranges::count(cluster.delivered(2), "old", &test::Delivered::payload), replay);
  }
}

TEST(SerfCopies, CopyThatOvertakesTheLogIsNotDeliveredButStartsARepair) {
  LogCluster cluster;
  std::map<int, test::ByteVector> copies;
  record_copies(cluster, copies);
  cluster.add_serf_peer(0, 9);
  cluster.on_log_message = [](int, int to, const LogMessage& message) {
    const auto* const data = std::get_if<LogData>(&message);
    return to != 2 || std::holds_alternative<LogStatus>(message) ||
           (data != nullptr && data->repair);
  };
  cluster.send(0, LogCluster::numbered(0, 600), {.starling_only = true});
  cluster.send(0, LogCluster::numbered(1));
  ASSERT_TRUE(cluster.run_until([&] { return copies.contains(0); }, 1s));
  cluster.receive(2, copies[0], 9);
  ASSERT_TRUE(cluster.run_until_delivered(2, 20ms));
  cluster.run(1s);
  EXPECT_EQ(cluster.accounted(2), 2u);
  EXPECT_TRUE(cluster.is_in_order(2));
}

TEST(SerfCopies, CopiesThatSpanPacketsReachSerfsBuffer) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.serf.user_event_bytes_max = 9'216;
  }});
  cluster.burst(0, 50, 400);
  cluster.burst(0, 5, 9'000);
  ASSERT_TRUE(cluster.run_until_delivered(55, 10ms));
  EXPECT_EQ(cluster.counters(1).user_events, 55u);
}

}  // namespace
}  // namespace starling
