// Tests urgent updates, which are sent without waiting for a gossip tick (core/detector/urgent.h).
#include "core/detector/urgent.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Adds `peers` members to the node and lets the resulting gossip finish.
template <class Tested, class Deliver>
void settle(Tested& node, std::size_t peers, Deliver&& deliver) {
  for (std::size_t i = 0; i < peers; ++i) {
    const std::string name = "p" + std::to_string(i);
    deliver(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(1));
  }
  node.advance(5s);
  node.take_packets();
}

// Returns the destination of each dead message about `name`.
std::vector<Endpoint> recipients_of_death(const std::vector<SentPacket>& packets,
                                          std::string_view name) {
  std::vector<Endpoint> recipients;
  for (const SentPacket& packet : packets) {
    for (const ByteVector& message : packet.messages) {
      if (message.front() != std::byte{static_cast<std::uint8_t>(MessageType::dead)}) continue;
      Scratch scratch;
      if (decode_dead(body_of(message), scratch)->node == name) recipients.push_back(packet.to);
    }
  }
  return recipients;
}

EngineOptions without_push_pulls() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = 1s;
  options.swim.push_pull_interval = Duration::zero();
  return options;
}

TEST(Urgent, DeathIsForwardedInSamePollWithinRetransmitLimit) {
  EngineOptions options = without_push_pulls();
  options.swim.stream_pings = false;
  LoneNode node(options);
  const auto deliver = [&](const Alive& alive) { node.receive_message(alive); };
  settle(node, 40, deliver);
  node.receive_message(dead("p0", 1, "p1"));
  const std::size_t at_once = recipients_of_death(node.take_packets(), "p0").size();
  EXPECT_GE(at_once, 3U + 39U)
      << "3 random targets, plus 39 successors because no peer is a starling node";
  node.advance(200ms);
  const std::size_t gossiped = recipients_of_death(node.take_packets(), "p0").size();
  EXPECT_GE(gossiped + 3, 8U) << "the retransmit limit is reached within 200 ms";
  node.advance(5s);
  // A ping may carry the last copies. p0 has no detection time, so its repeats are suspect
  // messages.
  EXPECT_LE(gossiped + 3 + recipients_of_death(node.take_packets(), "p0").size(), 10U);
}

TEST(Urgent, RecoveryIsUrgentButSuspicionIsNot) {
  LoneNode node(without_push_pulls());
  const auto deliver = [&](const Alive& alive) { node.receive_message(alive); };
  settle(node, 10, deliver);
  node.receive_message(dead("p0", 1, "p1"));
  node.advance(1s);
  node.take_packets();
  node.receive_message(Peer{.name = "p0", .host = 10}.alive(2));
  EXPECT_GE(node.take_messages(MessageType::alive).size(), 3U);
  // Other updates wait for the gossip tick.
  node.advance(1s);
  node.take_packets();
  node.receive_message(suspect("p1", 1, "p2"));
  EXPECT_TRUE(node.take_packets().empty());
}

TEST(Urgent, SuccessorReceivesEveryDeathInBoundedPackets) {
  LoneNode node(without_push_pulls());
  const auto deliver = [&](const Alive& alive) { node.receive_message(alive); };
  settle(node, 40, deliver);
  for (int i = 0; i < 30; ++i) {
    node.receive_message(dead("p" + std::to_string(i), 1, "p39"));
  }
  node.advance(100ms);
  std::set<std::string> deaths_received;
  std::size_t packets = 0;
  for (const SentPacket& packet : node.take_packets()) {
    if (packet.to != Peer{.name = "", .host = 49}.endpoint()) continue;
    ++packets;
    for (const ByteVector& message : packet.messages) {
      if (message.front() != std::byte{static_cast<std::uint8_t>(MessageType::dead)}) continue;
      Scratch scratch;
      deaths_received.emplace(decode_dead(body_of(message), scratch)->node);
    }
  }
  EXPECT_EQ(deaths_received.size(), 30U) << "a successor receives every death";
  EXPECT_LE(packets, 40U);
}

// The shard becomes overloaded while it notifies its successors. The next update must start again
// at the first successor.
TEST(Urgent, OverloadResetsPartialSuccessorNotification) {
  EngineOptions options = without_push_pulls();
  options.swim.stream_pings = false;
  options.capacity.members_max = 400;
  LoneNode node(options);
  const std::string tail(200, 'x');
  for (int i = 0; i < 240; ++i) {
    const std::string name = "p" + std::to_string(i) + tail;
    node.receive_message(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(1));
  }
  node.advance(5s);
  // Many deaths in one datagram need more packets than one poll has tx buffers.
  std::array<std::byte, 16'384> buffer, one;
  CompoundBuilder many(buffer);
  for (int i = 0; i < 30; ++i) {
    Writer out(one);
    encode(dead("p" + std::to_string(i) + tail, 1, "p99"), out);
    ASSERT_TRUE(many.add(out.written()));
  }
  const ByteVector garbage{std::byte{0x55}};
  for (int poll = 0; poll < 6; ++poll) node.receive_burst(garbage, 64, 0s);
  node.receive_burst(many.finish(), 64, 0s);
  node.take_packets();
  for (int poll = 0; poll < 3; ++poll) node.receive_burst(garbage, 64, 0s);
  node.advance(10s);
  node.take_packets();
  const std::string last = "p200" + tail;
  node.receive_message(dead(last, 1, "p99"));
  EXPECT_GE(recipients_of_death(node.take_packets(), last).size(), 3U + 239U - 30U);
}

TEST(Urgent, SuccessorsOfAllShardsAreNotified) {
  ShardedNode node(without_push_pulls(), 2);
  const auto deliver = [&](const Alive& alive) { node.receive_message(0, alive); };
  settle(node, 20, deliver);
  node.receive_message(0, dead("p0", 1, "p1"));
  node.advance(10ms);
  std::set<IpAddress> recipients;
  for (const Endpoint& at : recipients_of_death(node.take_packets(), "p0"))
    recipients.insert(at.address);
  EXPECT_GE(recipients.size(), 19U);
}

}  // namespace
}  // namespace starling::test
