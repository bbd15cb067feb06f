#include "core/sync/clock_sync.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/sync_cookie.h"

namespace starling::test {
namespace {

TEST(ClockSync, JoinWithoutStreamsAdoptsPeerClocks) {
  EngineOptions options = LoneNode::options_named("new");
  options.swim.streams = false;
  LoneNode node(options);
  EngineOptions old = LoneNode::options_named("seed");
  old.advertise = default_sender;
  old.serf.query_clock = LamportTime{2'000};
  LoneNode seed(old);

  std::array<std::byte, 64> buffer;
  Writer forged(buffer);
  encode(SyncCookie{1}, ClockSync{.queries = LamportTime{9'000}}, forged);
  node.receive(forged.written());

  node.command({.request_id = 1, .what = commands::Join{.at = old.advertise}});
  for (int trip = 0; trip < 2; ++trip) {
    for (const SentPacket& packet : node.take_packets())
      seed.receive(packet.bytes, options.advertise);
    for (const SentPacket& packet : seed.take_packets()) node.receive(packet.bytes, old.advertise);
  }
  EXPECT_GE(seed.stats().query_time, 2'000u);
  EXPECT_EQ(node.stats().query_time, seed.stats().query_time);

  Writer request(buffer);
  encode(SyncCookie{1}, ClockSync{.is_request = true}, request);
  seed.receive(request.written());
  EXPECT_EQ(seed.take_packets().at(0).bytes.size(), request.size());
}

// The seed is bound to all addresses and sends from a different address than it advertises.
TEST(ClockSync, JoinWaitsForClocksAndRetries) {
  EngineOptions options = LoneNode::options_named("new");
  options.swim.streams = false;
  LoneNode node(options);
  EngineOptions old = LoneNode::options_named("seed");
  old.advertise = default_sender;
  old.serf.event_clock = LamportTime{std::uint64_t{1} << 40};
  LoneNode seed(old);
  const auto trip = [&] {
    for (const SentPacket& packet : node.take_packets())
      seed.receive(packet.bytes, options.advertise);
    for (const SentPacket& packet : seed.take_packets())
      node.receive(packet.bytes, Endpoint{IpAddress::v4(10, 9, 9, 9), 7946});
  };

  node.command({.request_id = 1, .what = commands::Join{.at = old.advertise}});
  trip();
  node.take_packets();  // drop the request
  EXPECT_TRUE(finished(node).empty());
  node.advance(options.swim.probe_timeout + std::chrono::milliseconds(2));
  trip();
  EXPECT_GE(seed.stats().event_time, std::uint64_t{1} << 40);
  EXPECT_EQ(node.stats().event_time, seed.stats().event_time);
  for (int i = 0; i < 20; ++i) {
    trip();
    node.advance(std::chrono::milliseconds(20));
    seed.advance(std::chrono::milliseconds(20));
  }
  EXPECT_EQ(finished(node), (std::vector<Done>{{1, CommandResult::ok, ""}}));
}

}  // namespace
}  // namespace starling::test
