// Tests of coordinates in acks, probes and commands, with one shard and with several.
#include "core/coordinates/coordinates.h"

#include <gtest/gtest.h>

#include <limits>

#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

const Peer measured_peer{.name = "target", .host = 2};

EngineOptions quiet_options() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.gossip_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  return options;
}

ByteVector payload_of(const Coordinate& coordinate) {
  std::array<std::byte, 160> buffer;
  Writer out(buffer);
  encode_ping_payload(coordinate, out);
  return to_vector(out.written());
}

Coordinate some_coordinate() {
  Coordinate coordinate;
  coordinate.vector = {0.01, 0.02, 0, 0, 0, 0, 0, 0};
  coordinate.error = 0.3;
  return coordinate;
}

// A node that knows `target` and probes it. The parameter is the number of shards.
class Coordinates : public testing::TestWithParam<std::uint32_t> {
 protected:
  void start(const EngineOptions& options = quiet_options()) {
    node_.emplace(options, GetParam());
    node_->receive_message(0, measured_peer.alive(1));
    node_->take_packets();
  }
  // Advances time until the node pings the target, and returns the sequence number.
  SequenceNumber wait_for_ping() {
    for (int i = 0; i < 20'000; ++i) {
      node_->advance(1ms);
      for (const ByteVector& message : node_->take_messages(MessageType::ping)) {
        Scratch scratch;
        return decode_ping(body_of(message), scratch)->sequence;
      }
    }
    ADD_FAILURE() << "the target is not probed";
    return {};
  }
  void ack_probe(Duration after, const ByteVector& payload) {
    const SequenceNumber sequence = wait_for_ping();
    node_->advance(after);
    node_->receive_message(0, Ack{.sequence = sequence, .payload = payload});
  }
  // Returns the payload of the node's ack to a ping received on `shard`.
  ByteVector ack_payload(std::size_t shard) {
    node_->take_packets();
    node_->receive_message(shard, Ping{.sequence = SequenceNumber{5}, .node = "me"});
    const std::vector<ByteVector> acks = node_->take_messages(MessageType::ack);
    EXPECT_EQ(acks.size(), 1u);
    Scratch scratch;
    return acks.empty() ? ByteVector{}
                        : to_vector(decode_ack(body_of(acks.front()), scratch)->payload);
  }
  ByteVector coordinate_of(std::string_view name) {
    node_->take_events();
    node_->command({.request_id = 77, .what = commands::Coordinate{.name = name}});
    for (const CapturedEvent& kept : node_->take_events()) {
      if (kept.is<events::Done>() && kept.request_id() == 77) return kept.payload();
    }
    ADD_FAILURE() << "no response";
    return {};
  }

  std::optional<ShardedNode> node_;
};

TEST_P(Coordinates, EveryAckCarriesLocalCoordinate) {
  start();
  for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
    EXPECT_EQ(ack_payload(shard), payload_of(Coordinate{}));
  }
  EXPECT_EQ(coordinate_of("me"), payload_of(Coordinate{}));
  EXPECT_TRUE(coordinate_of("target").empty()) << "never probed";
  EXPECT_TRUE(coordinate_of("unknown").empty());
}

TEST_P(Coordinates, ProbeUpdatesLocalAndCachesPeerCoordinate) {
  start();
  ack_probe(20ms, payload_of(some_coordinate()));
  CoordinateClient expected(1);
  LatencyFilter filter;
  expected.update(filter, some_coordinate(), 20ms);
  EXPECT_EQ(coordinate_of("target"), payload_of(some_coordinate()));
  EXPECT_EQ(coordinate_of("me"), payload_of(expected.coordinate()));
  for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
    EXPECT_EQ(ack_payload(shard), payload_of(expected.coordinate())) << "shard " << shard;
  }
  const Counters counted = node_->stats().counters;
  EXPECT_EQ(counted.coordinates_updated, 1u);
  const Duration moved = distance(Coordinate{}, expected.coordinate());
  EXPECT_GT(moved, Duration::zero());
  EXPECT_EQ(counted.coordinate_moved_nanoseconds, static_cast<std::uint64_t>(moved.count()));
  EXPECT_EQ(counted.coordinate_zero_round_trips, 0u);
}

TEST_P(Coordinates, ZeroRoundTripIsAcceptedAndCounted) {
  start();
  ack_probe(0ms, payload_of(some_coordinate()));
  EXPECT_EQ(node_->stats().counters.coordinates_updated, 1u);
  EXPECT_EQ(node_->stats().counters.coordinate_zero_round_trips, 1u);
}

TEST_P(Coordinates, AckAfterTimeoutIsNotMeasured) {
  start();
  ack_probe(600ms, payload_of(some_coordinate()));
  EXPECT_EQ(node_->stats().counters.acks_received, 1u);
  EXPECT_TRUE(coordinate_of("target").empty());
  EXPECT_EQ(ack_payload(0), payload_of(Coordinate{}));
}

TEST_P(Coordinates, InvalidCoordinateIsCountedAndIgnored) {
  start();
  Coordinate infinite;
  infinite.vector[2] = std::numeric_limits<double>::infinity();
  ack_probe(5ms, payload_of(infinite));
  ByteVector other_version = payload_of(some_coordinate());
  other_version[0] = std::byte{2};
  ack_probe(5ms, other_version);
  ack_probe(5ms, to_vector(from_hex("0184a3566563920102")));
  ack_probe(5ms, {});  // a peer without coordinates
  EXPECT_EQ(node_->stats().counters.coordinates_rejected, 3u);
  EXPECT_EQ(node_->stats().counters.coordinates_updated, 0u);
  EXPECT_TRUE(coordinate_of("target").empty());
  EXPECT_EQ(ack_payload(0), payload_of(Coordinate{}));
}

TEST_P(Coordinates, NothingIsSentOrCachedWhenDisabled) {
  EngineOptions options = quiet_options();
  options.serf.coordinates = false;
  start(options);
  ack_probe(5ms, payload_of(some_coordinate()));
  EXPECT_TRUE(ack_payload(0).empty());
  EXPECT_TRUE(coordinate_of("me").empty());
  EXPECT_TRUE(coordinate_of("target").empty());
}

TEST_P(Coordinates, ReapedMemberIsRemovedFromCache) {
  EngineOptions options = quiet_options();
  options.serf.reconnect_timeout = 1s;
  options.serf.reap_interval = 1s;
  start(options);
  ack_probe(20ms, payload_of(some_coordinate()));
  ASSERT_FALSE(coordinate_of("target").empty());
  node_->receive_message(0, dead("target", 1, "accuser"));
  node_->advance(5s);
  EXPECT_EQ(node_->stats().members, 1u);
  EXPECT_TRUE(coordinate_of("target").empty());
}

TEST_P(Coordinates, CacheIsLimitedToCoordinatesMax) {
  EngineOptions options = quiet_options();
  options.capacity.coordinates_max = 1;
  start(options);
  ack_probe(20ms, payload_of(some_coordinate()));
  node_->receive_message(0, Peer{.name = "second", .host = 3}.alive(1));
  // The two members are probed alternately. Only the last one to respond stays cached.
  for (int probes = 0; probes < 6; ++probes) ack_probe(1ms, payload_of(some_coordinate()));
  EXPECT_NE(coordinate_of("target").empty(), coordinate_of("second").empty());
}

INSTANTIATE_TEST_SUITE_P(Shards, Coordinates, testing::Values(1u, 3u));

}  // namespace
}  // namespace starling::test
