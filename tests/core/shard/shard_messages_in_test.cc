// Tests cooperation between the shards of one node. Complements the single-shard tests.
#include "core/shard/shard_messages_in.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "core/detector/quorum_probe.h"
#include "tests/support/hand_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

EngineOptions sharded_options() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  return options;
}

constexpr std::size_t peers = 24;

// Adds the peers, delivering their datagrams to the shards in rotation.
void add_peers(ShardedNode& node, std::uint32_t shards) {
  for (std::size_t i = 0; i < peers; ++i) {
    node.receive_message(
        i % shards,
        Peer{.name = "peer" + std::to_string(i), .host = static_cast<std::uint8_t>(20 + i)}.alive(
            1));
  }
}

class Shards : public testing::TestWithParam<std::uint32_t> {
 protected:
  Shards() : node_(sharded_options(), GetParam()) { add_peers(node_, GetParam()); }

  // Acks every ping except those to `silent`. Returns the targets of the pings.
  std::multiset<std::string> answer_pings(std::string_view silent = {}) {
    std::multiset<std::string> targets;
    for (const ByteVector& message : node_.take_messages(MessageType::ping)) {
      Scratch scratch;
      const auto ping = decode_ping(body_of(message), scratch);
      targets.insert(std::string(ping->node));
      if (ping->node == silent) continue;
      node_.receive_message(targets.size() % GetParam(),
                            Ack{.sequence = ping->sequence, .payload = {}});
    }
    return targets;
  }

  ShardedNode node_;
};

TEST_P(Shards, EachMemberIsOwnedByOneShard) {
  const Stats stats = node_.stats();
  EXPECT_EQ(stats.members_alive, peers + 1);
  EXPECT_EQ(stats.nodes, peers + 1);
  std::multiset<std::string> joined;
  for (const CapturedEvent& kept : node_.take_events()) {
    if (kept.is(MemberEventKind::join)) joined.insert(kept.name());
  }
  EXPECT_EQ(joined.size(), peers + 1);
  EXPECT_EQ(std::set(joined.begin(), joined.end()).size(), peers + 1);
  if (GetParam() > 1) {
    EXPECT_GT(stats.counters.shard_messages_sent, 0u);
  }
  EXPECT_EQ(stats.counters.shard_messages_dropped, 0u);
}

TEST_P(Shards, ProbeAllMembersAtSingleShardRate) {
  std::set<std::string> probed;
  std::size_t pings = 0;
  for (int slice = 0; slice < 400; ++slice) {
    node_.advance(milliseconds(100));
    const std::multiset<std::string> targets = answer_pings();
    pings += targets.size();
    probed.insert(targets.begin(), targets.end());
  }
  EXPECT_NEAR(static_cast<double>(pings), 40, 8);
  EXPECT_EQ(probed.size(), peers);
  EXPECT_EQ(node_.stats().counters.probes_failed, 0u);
  EXPECT_EQ(node_.stats().health_score, 0u);
}

TEST_P(Shards, UseRelaysFromAllShardsAndFailUnresponsiveMember) {
  bool failed = false;
  std::set<Endpoint> relays;
  for (int slice = 0; slice < 1200 && !failed; ++slice) {
    node_.advance(milliseconds(100));
    for (const SentPacket& packet : node_.take_packets()) {
      for (const ByteVector& message : packet.messages) {
        Scratch scratch;
        if (message.front() == static_cast<std::byte>(MessageType::indirect_ping)) {
          const auto ping = decode_indirect_ping(body_of(message), scratch);
          EXPECT_EQ(ping->node, "peer7");
          if (is_quorum_ack(ping->sequence)) continue;  // see quorum_probe_test.cc
          EXPECT_TRUE(ping->nack);
          relays.insert(packet.to);
          node_.receive_message(0, Nack{.sequence = ping->sequence});
        }
        if (message.front() == static_cast<std::byte>(MessageType::ping)) {
          const auto ping = decode_ping(body_of(message), scratch);
          if (ping->node == "peer7") continue;
          node_.receive_message(0, Ack{.sequence = ping->sequence, .payload = {}});
        }
      }
    }
    for (const CapturedEvent& kept : node_.take_events()) {
      failed |= kept.is(MemberEventKind::failed) && kept.name() == "peer7";
    }
  }
  EXPECT_TRUE(failed);
  EXPECT_GE(relays.size(), 2u);
  EXPECT_EQ(node_.stats().members_failed, 1u);
  EXPECT_EQ(node_.stats().health_score, 0u) << "every nack must reach the probing shard";
}

TEST_P(Shards, GossipReachesMembersOfAllShards) {
  node_.advance(seconds(5));
  std::set<Endpoint> reached;
  std::set<std::string> subjects;
  for (const SentPacket& packet : node_.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message.front() != static_cast<std::byte>(MessageType::alive)) continue;
      Scratch scratch;
      subjects.insert(std::string(decode_alive(body_of(message), scratch)->node));
      reached.insert(packet.to);
    }
  }
  EXPECT_GE(reached.size(), 6u);
  EXPECT_EQ(subjects.size(), peers + 1);
}

// With few peers, a round must reach as many distinct peers as it would with one shard.
TEST_P(Shards, GossipOfOneRoundGoesToDifferentMembers) {
  for (std::uint32_t seed = 0; seed < 40; ++seed) {
    EngineOptions options = sharded_options();
    options.seed = seed;
    options.swim.probe_interval = Duration::zero();
    ShardedNode node(options, GetParam());
    for (std::uint8_t i = 0; i < 2; ++i) {
      node.receive_message(
          0,
          Peer{.name = "peer" + std::to_string(seed * 2 + i), .host = std::uint8_t(20 + i)}.alive(
              1));
    }
    node.advance(seconds(3));
    node.take_packets();
    node.command({.request_id = 9, .what = commands::Leave{}});
    node.advance(seconds(3));
    std::map<Endpoint, std::size_t> dead_counts;
    for (const SentPacket& packet : node.take_packets()) {
      for (const ByteVector& message : packet.messages) {
        dead_counts[packet.to] += message.front() == static_cast<std::byte>(MessageType::dead);
      }
    }
    ASSERT_EQ(dead_counts.size(), 2u) << seed;
    for (const auto& [to, times] : dead_counts) EXPECT_EQ(times, 2u) << "seed " << seed;
  }
}

TEST_P(Shards, RefuteAccusationReceivedByAnyShard) {
  for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
    node_.receive_message(shard, suspect("me", 10 + shard, "peer1"));
  }
  EXPECT_EQ(node_.stats().incarnation, 10 + GetParam());
  EXPECT_EQ(node_.stats().counters.refutations, GetParam());
  EXPECT_EQ(node_.stats().health_score, std::min(GetParam(), 7u));
}

TEST_P(Shards, DeliverAUserEventOnce) {
  for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
    node_.receive(
        shard, user_datagram(UserEvent{.time = LamportTime{1}, .name = "deploy", .payload = {}}));
  }
  std::size_t seen = 0;
  for (const CapturedEvent& kept : node_.take_events()) {
    seen += kept.is<events::User>() && kept.name() == "deploy";
  }
  EXPECT_EQ(seen, 1u);
  EXPECT_EQ(node_.stats().counters.user_events_duplicate, GetParam() - 1);
}

TEST_P(Shards, AddAndRemoveHostedMembersAtRunTime) {
  const Endpoint at = node_.options().advertise;
  std::uint64_t request_id = 100;
  const auto answers = [&] {
    std::vector<CommandResult> results;
    for (const CapturedEvent& kept : node_.take_events()) {
      if (kept.is<events::Done>()) results.push_back(kept.result());
    }
    return results;
  };
  using Results = std::vector<CommandResult>;
  for (int i = 0; i < 8; ++i) {
    const std::string name = "hosted" + std::to_string(i);
    node_.command(
        {.request_id = ++request_id, .what = commands::Host{.advertise = at, .name = name}});
    EXPECT_EQ(answers(), Results{CommandResult::ok}) << name;
    for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
      node_.take_packets();
      node_.receive_message(shard, Ping{.sequence = SequenceNumber{1}, .node = name, .source = {}});
      EXPECT_EQ(node_.take_messages(MessageType::ack).size(), 1u) << name << " at shard " << shard;
    }
  }
  node_.command(
      {.request_id = ++request_id, .what = commands::Host{.advertise = at, .name = "hosted3"}});
  EXPECT_EQ(answers(), Results{CommandResult::name_taken});
  node_.command(
      {.request_id = ++request_id, .what = commands::Host{.advertise = at, .name = "peer3"}});
  EXPECT_EQ(answers(), Results{CommandResult::name_taken});
  EXPECT_EQ(node_.stats().hosted, 9u);
  node_.command({.request_id = ++request_id,
                 .what = commands::SetMeta{.name = "hosted5", .meta = as_bytes("meta")}});
  node_.command({.request_id = ++request_id, .what = commands::Abandon{.name = "hosted1"}});
  node_.command({.request_id = ++request_id, .what = commands::Unhost{.name = "hosted2"}});
  node_.advance(seconds(20));
  EXPECT_EQ(answers().size(), 3u);
  EXPECT_EQ(node_.stats().hosted, 7u);
  EXPECT_EQ(node_.stats().members_left, 1u);
  for (std::uint32_t shard = 0; shard < GetParam(); ++shard) {
    node_.take_packets();
    node_.receive_message(shard,
                          Ping{.sequence = SequenceNumber{1}, .node = "hosted1", .source = {}});
    EXPECT_TRUE(node_.take_messages(MessageType::ack).empty());
  }
  node_.command({.request_id = 7, .what = commands::Leave{}});
  node_.advance(seconds(20));
  EXPECT_EQ(answers(), Results{CommandResult::ok});
  EXPECT_EQ(node_.stats().members_left, 8u);
}

TEST_P(Shards, ForceAFailedMemberToLeave) {
  node_.receive_message(0, dead("peer9", 1, "peer1"));
  node_.command({.request_id = 3, .what = commands::ForceLeave{.name = "peer9"}});
  node_.advance(seconds(10));
  EXPECT_EQ(node_.stats().members_left, 1u);
  EXPECT_EQ(node_.stats().members_failed, 0u);
}

// More members leave than one poll can start, and another member is added during the leave.
TEST_P(Shards, LeaveWithHundredsOfHostedMembers) {
  constexpr std::uint32_t many = 700;
  EngineOptions options = LoneNode::options_named("me");
  options.shards = GetParam();
  options.capacity.members_max = 2'048;
  options.capacity.hosted_max = 1'024;
  options.swim.probe_interval = Duration::zero();
  HandNode node(options);
  const auto host_one = [&](std::string_view name) {
    ASSERT_TRUE(
        node.command({.what = commands::Host{.advertise = options.advertise, .name = name}}));
    node.poll_all();
  };
  for (std::uint32_t i = 1; i < many; ++i) host_one("hosted" + std::to_string(i));
  node.poll_all(50);
  node.drain();
  ASSERT_EQ(node.stats().members, many);
  ASSERT_TRUE(node.command({.request_id = 5, .what = commands::Leave{}}));
  node.poll_all();
  host_one("late");
  for (int i = 0; i < 300; ++i) {
    node.pass(std::chrono::milliseconds(100));
    node.poll_all(10);
    node.drain();
  }
  std::size_t answers = 0;
  for (const CapturedEvent& kept : node.events()) {
    if (!kept.is<events::Done>()) continue;
    ++answers;
    EXPECT_EQ(kept.request_id(), 5u);
    EXPECT_EQ(kept.result(), CommandResult::ok);
  }
  EXPECT_EQ(answers, 1u);
  EXPECT_EQ(node.stats().members_left, many + 1);
}

INSTANTIATE_TEST_SUITE_P(Counts, Shards, testing::Values(1u, 2u, 5u));

}  // namespace
}  // namespace starling::test
