// Tests gossip ticks (protocol/memberlist section 14).
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SwimGossip, SendsUpdateUpToRetransmitLimit) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  node.receive_message(Peer{.name = "b", .host = 3}.alive(1));
  std::size_t about_a = 0;
  node.advance(10s);
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    about_a += decode_alive(body_of(message), scratch)->node == "a";
  }
  EXPECT_EQ(about_a, 4u) << "4 * ceil(log10(3 + 1))";
  EXPECT_EQ(node.stats().membership_queue, 0u);
}

TEST(SwimGossip, FourTransmissionsReachFourDistinctMembers) {
  LoneNode node = quiet_node();
  for (std::uint8_t host = 2; host <= 6; ++host) {
    node.receive_message(
        Peer{.name = std::string(1, static_cast<char>('a' + host)), .host = host}.alive(1));
  }
  node.advance(10s);
  node.take_packets();
  std::map<Endpoint, int> received;
  constexpr int updates = 300;
  for (int update = 0; update < updates; ++update) {
    node.receive(
        user_datagram(UserEvent{.time = LamportTime{static_cast<std::uint64_t>(update + 1)},
                                .name = "deploy",
                                .payload = {}}));
    node.advance(1s);
    std::set<Endpoint> reached;
    for (const SentPacket& packet : node.take_packets()) reached.insert(packet.to);
    EXPECT_EQ(reached.size(), 4u);
    for (const Endpoint& each : reached) ++received[each];
  }
  for (const auto& [endpoint, times] : received) EXPECT_NEAR(times, updates * 4 / 5, 50);
}

// Any sender can supply a message that is too long to forward. It must not stay in the queue.
TEST(SwimGossip, OversizedMessageDoesNotStayQueued) {
  for (const bool encrypted : {false, true}) {
    EngineOptions options = LoneNode::options_named("me");
    options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
    const std::array<std::byte, 16> key{};
    if (encrypted) {
      ASSERT_TRUE(options.keyring.add(*AesKey::from(key)));
    }
    options.verify_incoming = false;
    LoneNode node(options);
    for (std::uint8_t host = 2; host < 8; ++host) {
      node.receive_message(
          Peer{.name = std::string(1, static_cast<char>('a' + host)), .host = host}.alive(1));
    }
    node.advance(10s);
    for (std::size_t bytes = 1'280; bytes < 1'420; ++bytes) {
      std::string name(bytes, 'x');
      name += std::to_string(bytes);
      node.receive(user_datagram(LeaveIntent{.time = LamportTime{bytes}, .node = name}));
      node.advance(1s);
    }
    node.advance(20s);
    EXPECT_EQ(node.stats().intent_queue, 0u);
  }
}

TEST(SwimGossip, PacketsExceedTheDefaultSizeOnlyForALargerMessage) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  std::uint64_t time = 0;
  const auto largest_packet = [&](int events, std::size_t payload_bytes) {
    const std::string payload(payload_bytes, 'x');
    for (int i = 0; i < events; ++i) {
      node.receive(user_datagram(
          UserEvent{.time = LamportTime{++time}, .name = "e", .payload = as_bytes(payload)}));
    }
    node.advance(20s);
    std::size_t largest = 0;
    for (const SentPacket& packet : node.take_packets()) {
      std::size_t bytes = 0;
      for (const ByteVector& message : packet.messages) bytes += message.size() + 2;
      largest = std::max(largest, bytes);
    }
    return largest;
  };
  EXPECT_GT(largest_packet(1, 1'300), 1'300u);
  const std::size_t full = largest_packet(50, 20);
  EXPECT_GT(full, 1'100u);
  EXPECT_LE(full, 1'225u);
}

TEST(SwimGossip, EventsAndIntentsHaveSameMaximumSize) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  node.advance(10s);
  std::map<std::byte, std::size_t> longest;  // by Serf message type
  for (std::size_t bytes = 1'340; bytes < 1'400; ++bytes) {
    const std::string text(bytes, 'x');
    node.receive(user_datagram(LeaveIntent{.time = LamportTime{bytes}, .node = text}));
    node.receive(user_datagram(
        UserEvent{.time = LamportTime{bytes}, .name = "e", .payload = as_bytes(text)}));
    node.advance(2s);
    for (const SentPacket& packet : node.take_packets()) {
      for (const ByteVector& message : packet.messages) {
        if (message.front() != std::byte{static_cast<std::uint8_t>(MessageType::user)}) continue;
        std::size_t& max_size = longest[message.at(1)];
        max_size = std::max(max_size, message.size());
      }
    }
  }
  ASSERT_EQ(longest.size(), 2u);
  EXPECT_EQ(longest.begin()->second, longest.rbegin()->second);
}

TEST(SwimGossip, DeadMembersReceiveGossipForLimitedTime) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  const Peer a{.name = "a", .host = 2};
  node.receive_message(a.alive(1));
  node.receive_message(dead("a", 1, "b"));
  node.advance(5s);
  EXPECT_FALSE(node.take_packets().empty()) << "a recently dead member receives gossip";
  node.advance(40s);
  node.take_packets();
  node.receive_message(suspect("me", 1, "b"));  // queues a refutation
  node.advance(5s);
  EXPECT_TRUE(node.take_packets().empty()) << "a long-dead member receives no gossip";
}

// Feeds a node a steady stream of membership updates, in virtual time.
class Churn {
 public:
  static constexpr std::uint32_t members = 1100;
  // 4 * ceil(log10(1101 + 1))
  static constexpr std::uint32_t transmits = 16;

  explicit Churn(std::uint64_t bytes_per_second_max) : node_(options(bytes_per_second_max)) {
    for (std::uint32_t i = 0; i < members; ++i) names_.push_back("member-" + std::to_string(i));
    for (std::uint32_t i = 0; i < members; ++i) update();
    drain();
  }
  // Runs until the queue is empty, then discards the sent packets and events.
  void drain() {
    for (int second = 0; second < 600 && queued() > 0; ++second) node_.advance(1s);
    EXPECT_EQ(queued(), 0u);
    node_.take_packets();
    node_.take_events();
  }
  // Delivers `per_second` updates per second, cycling through all members.
  void run(Duration duration, std::uint32_t per_second) {
    const Instant end = node_.now() + duration;
    while (node_.now() < end) {
      update();
      node_.advance(Duration(1'000'000'000 / per_second));
      deepest_ = std::max(deepest_, queued());
    }
  }
  void update() {
    const std::uint32_t number = updates_++ % members;
    node_.receive_message(
        Peer{.name = names_[number],
             .address = IpAddress::v4(10, 0, static_cast<std::uint8_t>(number >> 8),
                                      static_cast<std::uint8_t>(number))}
            .alive(1 + updates_ / members));
  }
  std::uint32_t queued() { return node_.stats().membership_queue; }
  std::uint32_t deepest() const { return deepest_; }
  LoneNode& node() { return node_; }

 private:
  static EngineOptions options(std::uint64_t bytes_per_second_max) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = members + 1;
    options.capacity.event_ring_bytes = 1 << 24;
    options.swim.probe_interval = Duration::zero();
    options.swim.push_pull_interval = Duration::zero();
    options.swim.gossip_bytes_per_second_max = bytes_per_second_max;
    return options;
  }

  LoneNode node_;
  std::vector<std::string> names_;
  std::uint32_t updates_ = 0;
  std::uint32_t deepest_ = 0;
};

TEST(SwimGossip, QueueStaysBoundedAtThousandUpdatesPerSecond) {
  Churn churn(4'000'000);
  churn.run(5s, 1000);
  const std::uint32_t after_five = churn.deepest();
  churn.node().take_packets();
  churn.run(5s, 1000);
  // The updates that arrive during one tick, plus those that fit in the packets of one tick.
  EXPECT_LT(churn.deepest(), 400u);
  EXPECT_LT(churn.deepest(), after_five + 50) << "the queue must not grow";
  EXPECT_EQ(churn.node().stats().broadcasts_dropped, 0u);
}

TEST(SwimGossip, QueueGrowsWithoutSurplusRounds) {
  Churn churn(0);
  churn.run(3s, 1000);
  EXPECT_GT(churn.queued(), 900u) << "only replacement per member bounds the queue";
}

TEST(SwimGossip, SurplusRoundsKeepRetransmitCount) {
  Churn churn(4'000'000);
  for (std::uint32_t i = 0; i < 500; ++i) churn.update();
  std::map<std::string, std::uint32_t> sent;
  churn.node().advance(30s);
  for (const ByteVector& message : churn.node().take_messages(MessageType::alive)) {
    Scratch scratch;
    ++sent[std::string(decode_alive(body_of(message), scratch)->node)];
  }
  EXPECT_EQ(sent.size(), 500u);
  for (const auto& [name, times] : sent) EXPECT_EQ(times, Churn::transmits) << name;
}

TEST(SwimGossip, OverloadedShardSendsNoSurplusRounds) {
  Churn churn(4'000'000);
  for (std::uint32_t i = 0; i < 1000; ++i) churn.update();
  churn.node().take_packets();
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(Nack{.sequence = SequenceNumber{77}}, out);
  const std::uint32_t before = churn.queued();
  const auto ack_size = [&](std::size_t others) {
    std::array<std::byte, 256> ping_buffer;
    Writer ping(ping_buffer);
    const Peer requester{.name = "member-that-asks"};
    encode(Ping{.sequence = SequenceNumber{5},
                .node = "me",
                .source = {requester.address.bytes(), 7946, requester.name}},
           ping);
    for (int poll = 0; poll < 10; ++poll) churn.node().receive_burst(out.written(), others, 0ms);
    churn.node().take_packets();
    churn.node().receive_burst(ping.written(), 1 + others, 0ms);
    return churn.node().take_packets().front().bytes.size();
  };
  EXPECT_GT(ack_size(0), 1000u) << "the ack carries as much gossip as fits";
  for (int poll = 0; poll < 200; ++poll) {
    churn.node().receive_burst(out.written(), rx_burst_size, 5ms);
  }
  EXPECT_GE(churn.node().take_packets().size(), 15u) << "regular gossip continues";
  EXPECT_GT(churn.queued(), before - 200);
  EXPECT_LT(ack_size(rx_burst_size), 300u) << "an overloaded shard sends short acks";
  churn.node().advance(1s);
  EXPECT_GT(churn.node().take_packets().size(), 200u) << "the shard catches up after the overload";
}

TEST(SwimGossip, SurplusRoundsRespectByteRate) {
  for (const std::uint64_t rate : {100'000u, 400'000u}) {
    Churn churn(rate);
    const std::uint64_t before = churn.node().stats().counters.bytes_out;
    churn.run(4s, 2000);  // more than the rate allows
    const std::uint64_t sent = churn.node().stats().counters.bytes_out - before;
    // Allow for one tick's burst, and for the regular packets, which ignore the rate.
    EXPECT_LE(sent, rate * 4 + rate / 5 + 3 * 1500);
    EXPECT_GT(sent, rate * 3) << "most of the allowance is used";
  }
}

TEST(SwimGossip, ShardsShareTheByteRate) {
  constexpr std::uint64_t rate = 400'000;
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 2000;
  options.capacity.event_ring_bytes = 1 << 24;
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_bytes_per_second_max = rate;
  ShardedNode node(options, 4);
  const std::string meta(200, 'm');
  std::uint64_t before = 0;
  for (std::uint32_t i = 0; i < 10'000; ++i) {
    const std::string name = "member-" + std::to_string(i % 1000);
    const Peer peer{.name = name,
                    .address = IpAddress::v4(10, 0, static_cast<std::uint8_t>(i % 1000 >> 8),
                                             static_cast<std::uint8_t>(i % 1000))};
    node.receive_message(i % 4, peer.alive(1 + i / 1000, as_bytes(meta)));
    node.advance(500us);
    if (i == 2'000) before = node.stats().counters.bytes_out;
  }
  const std::uint64_t sent = node.stats().counters.bytes_out - before;
  EXPECT_LT(sent, rate * 4 * 3 / 2);
  EXPECT_GT(sent, rate * 2) << "at least half of the allowance is used";
}

TEST(SwimGossip, NoSurplusRoundsWhileQueueFitsOneTick) {
  const auto packets_of = [](std::uint64_t rate) {
    Churn churn(rate);
    std::vector<std::pair<Endpoint, ByteVector>> packets;
    for (int round = 0; round < 5; ++round) {
      for (std::uint32_t i = 0; i < 30; ++i) churn.update();
      churn.node().advance(3s);
      for (const SentPacket& packet : churn.node().take_packets()) {
        packets.emplace_back(packet.to, packet.bytes);
      }
    }
    return packets.size();
  };
  EXPECT_EQ(packets_of(4'000'000), packets_of(0));
}

TEST(SwimGossip, ReachesAnAgentBesideALargeGateway) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 2'000;
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  const Peer agent{.name = "agent", .host = 3};
  node.receive_message(agent.alive(1));
  for (int i = 0; i < 1'000; ++i) {
    const std::string name = std::to_string(i);
    const Peer device{.name = name};
    Alive alive = device.alive(1);
    alive.abilities = ability_extensions | ability_logs;
    node.receive_message(alive);
  }
  node.advance(60s);
  ASSERT_EQ(node.stats().members_alive, 1'002u);
  node.take_packets();
  node.receive_message(suspect("0", 1, "1"));
  node.advance(400ms);
  EXPECT_GT(std::ranges::count(node.take_packets(), agent.endpoint(), &SentPacket::to), 0);
}

}  // namespace
}  // namespace starling::test
