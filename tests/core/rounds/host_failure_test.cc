// Tests host failure detection (core/rounds/host_failure.h).
#include "core/rounds/host_failure.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// A gateway at 127.0.0.9 among twenty other peers. The gateway has a detection time; its hosted
// members have none.
template <class Tested>
class Gateway {
 public:
  Gateway(Tested& node, int hosted_members) : node_(node) {
    std::array<std::byte, 64> buffer;
    Writer out(buffer);
    const Tag tag{detect_tag, "1s"};
    encode_meta({&tag, 1}, out);
    deliver(Peer{.name = "gateway", .host = 9}.alive(1, out.written()));
    for (int i = 0; i < hosted_members; ++i) {
      deliver(Peer{.name = "guest-" + std::to_string(i), .host = 9}.alive(1));
    }
    for (int i = 0; i < 20; ++i) {
      const std::string name = "p" + std::to_string(i);
      deliver(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(1));
    }
    run(3s, {"gateway", "guest-0", ""});
  }

  // The gateway acks pings for the names in `answers`. "" stands for pings without a name.
  void run(Duration time, const std::set<std::string>& answers) {
    for (const Instant end = node_.now() + time; node_.now() < end;) {
      node_.advance(1ms);
      for (const SentPacket& packet : node_.take_packets()) {
        for (const ByteVector& message : packet.messages) answer(packet.to, message, answers);
      }
      for (const CapturedEvent& kept : node_.take_events()) {
        if (kept.is(MemberEventKind::failed)) failed.insert(kept.name());
      }
    }
  }

  std::set<std::string> failed;
  std::set<std::string> sent_to_p0, sent_to_gateway;  // subjects of the messages sent to each
  bool others_answer = true;

 private:
  void answer(const Endpoint& to, const ByteVector& message, const std::set<std::string>& answers) {
    Scratch scratch;
    const auto type = static_cast<MessageType>(message.front());
    const Endpoint gateway = Peer{.name = "", .host = 9}.endpoint();
    if (to == Peer{.name = "", .host = 10}.endpoint()) sent_to_p0.emplace(peek_node(message));
    if (to == gateway) sent_to_gateway.emplace(peek_node(message));
    if (!others_answer) return;
    if (type == MessageType::ping) {
      const auto ping = decode_ping(body_of(message), scratch);
      if (to == gateway && !answers.contains(std::string(ping->node))) return;
      deliver(Ack{.sequence = ping->sequence, .payload = {}});
    } else if (type == MessageType::indirect_ping) {
      const auto ping = decode_indirect_ping(body_of(message), scratch);
      const bool not_gateway = IpAddress(ping->target) != gateway.address;
      if (!not_gateway && !answers.contains(std::string(ping->node))) return;
      deliver(Ack{.sequence = ping->sequence, .payload = {}});
    }
  }
  template <class Message>
  void deliver(const Message& message) {
    if constexpr (std::is_same_v<Tested, ShardedNode>) {
      node_.receive_message(0, message);
    } else {
      node_.receive_message(message);
    }
  }

  Tested& node_;
};

EngineOptions large_table_without_streams() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  options.capacity.members_max = 2'000;
  return options;
}

TEST(HostFailures, HostedMembersFailWithGateway) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 30);
  gateway.run(1500ms, {});
  EXPECT_EQ(gateway.failed.size(), 31U);
  EXPECT_EQ(node.stats().counters.host_failure_members, 30U);
}

// The target of the quorum probe is declared dead by its own heartbeats in the meantime.
TEST(HostFailures, FailedWitnessIsReplaced) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 30);
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  const Tag tag{detect_tag, "1100ms"};
  encode_meta({&tag, 1}, out);
  node.receive_message(Peer{.name = "timed", .host = 9}.alive(1, out.written()));
  gateway.run(3s, {"gateway", "guest-0", "timed", ""});
  gateway.run(2500ms, {});
  EXPECT_EQ(gateway.failed.size(), 32U);
}

TEST(HostFailures, HostedMembersSurviveWhileAddressResponds) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 30);
  gateway.run(1500ms, {""});
  EXPECT_EQ(gateway.failed, std::set<std::string>{"gateway"});
}

TEST(HostFailures, CoversMembersOfAllShards) {
  ShardedNode node(large_table_without_streams(), 2);
  Gateway gateway(node, 30);
  gateway.run(1600ms, {});
  EXPECT_EQ(gateway.failed.size(), 31U);
}

TEST(HostFailures, SuccessorsAreNotifiedOfThousandDeaths) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 1'000);
  gateway.run(10s, {"gateway", ""});
  gateway.sent_to_p0.clear();
  gateway.run(4s, {});
  EXPECT_EQ(gateway.failed.size(), 1'001U);
  EXPECT_GE(gateway.sent_to_p0.size(), 990U) << "SWIM detects a few members first";
}

TEST(HostFailures, InconclusiveQuorumProbeIsRetried) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 30);
  while (gateway.failed.empty()) gateway.run(1ms, {});
  gateway.others_answer = false;
  gateway.run(600ms, {});
  gateway.others_answer = true;
  gateway.run(1500ms, {});
  EXPECT_EQ(gateway.failed.size(), 31U);
}

TEST(Urgent, LoneSuccessorReceivesEveryUpdateAmongGateways) {
  ShardedNode node(large_table_without_streams(), 2);
  Gateway gateway(node, 1'000);
  gateway.run(10s, {"gateway", ""});
  for (const std::string name : {"p1", "p2", "p3", "p4"}) {
    gateway.sent_to_p0.clear();
    const auto host = static_cast<std::uint8_t>(10 + name[1] - '0');
    node.receive_message(0, Peer{.name = name, .host = host}.alive(2, as_bytes("new")));
    gateway.run(5ms, {"gateway", ""});
    EXPECT_TRUE(gateway.sent_to_p0.contains(name));
  }
}

TEST(HostFailures, StopsDeclaringDeathsWhenGatewayReturns) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 1'000);
  while (gateway.failed.size() < 100) gateway.run(1ms, {});
  node.receive_message(Peer{.name = "gateway", .host = 9}.alive(2));
  gateway.run(1s, {"gateway", ""});
  EXPECT_LT(gateway.failed.size(), 500U);
}

TEST(Urgent, UpdatesSentToLoneSuccessorsAlsoReachGateway) {
  LoneNode node(large_table_without_streams());
  Gateway gateway(node, 1'000);
  gateway.run(10s, {"gateway", ""});
  gateway.sent_to_gateway.clear();
  for (std::uint8_t i = 0; i < 20; ++i) {
    const std::string name = "p" + std::to_string(i);
    node.receive_message(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(2));
  }
  gateway.run(1s, {"gateway", ""});
  for (int i = 0; i < 20; ++i)
    EXPECT_TRUE(gateway.sent_to_gateway.contains("p" + std::to_string(i))) << i;
}

}  // namespace
}  // namespace starling::test
