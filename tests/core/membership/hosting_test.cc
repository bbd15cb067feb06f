// Tests hosted members: peers see each one as an ordinary member.
#include "core/membership/hosting.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "core/membership/alive.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t hosted_members = 9;

EngineOptions options_with_hosted(std::size_t count = hosted_members) {
  EngineOptions options = LoneNode::options_named("me0");
  options.swim.push_pull_interval = Duration::zero();
  for (std::size_t i = 1; i <= count; ++i) {
    options.hosted.push_back(
        {"me" + std::to_string(i), options.advertise, "tag" + std::to_string(i)});
  }
  return options;
}

void add_peers(LoneNode& node, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    node.receive_message(
        Peer{.name = "peer" + std::to_string(i), .host = static_cast<std::uint8_t>(20 + i)}.alive(
            1));
  }
}

TEST(Hosting, GossipsAliveMessageForEachMember) {
  LoneNode node(options_with_hosted());
  add_peers(node, 1);
  node.advance(seconds(2));
  std::map<std::string, std::string> metas;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    ASSERT_TRUE(alive);
    EXPECT_EQ(alive->port, 7946);
    metas[std::string(alive->node)] = std::string(as_text(alive->meta));
  }
  EXPECT_TRUE(metas.contains("me0"));
  for (std::size_t i = 1; i <= hosted_members; ++i) {
    EXPECT_EQ(metas["me" + std::to_string(i)], "tag" + std::to_string(i));
  }
  EXPECT_EQ(node.stats().hosted, hosted_members + 1);
  EXPECT_EQ(node.stats().members_alive, hosted_members + 2);
}

TEST(Hosting, AcksPingsOnlyForHostedNames) {
  LoneNode node(options_with_hosted());
  std::uint32_t sequence = 100;
  for (const char* name : {"me0", "me5", "me9", ""}) {
    node.receive_message(Ping{.sequence = SequenceNumber{++sequence}, .node = name, .source = {}});
    EXPECT_EQ(node.take_messages(MessageType::ack).size(), 1u) << name;
  }
  for (const char* name : {"me10", "peer", "ME0"}) {
    node.receive_message(Ping{.sequence = SequenceNumber{++sequence}, .node = name, .source = {}});
    EXPECT_TRUE(node.take_messages(MessageType::ack).empty()) << name;
  }
}

// Each hosted member sends one ping per interval under its own name, and the pings are spread over
// the interval. Hosted members do not probe each other.
TEST(Hosting, EachProbesOncePerPeriodEvenlySpread) {
  LoneNode node(options_with_hosted());
  add_peers(node, 5);
  node.advance(milliseconds(999));
  for (int period = 0; period < 3; ++period) {
    std::map<std::string, int> pings;
    for (int slice = 0; slice < 10; ++slice) {
      node.advance(milliseconds(100));
      int in_slice = 0;
      for (const ByteVector& message : node.take_messages(MessageType::ping)) {
        Scratch scratch;
        const auto ping = decode_ping(body_of(message), scratch);
        ASSERT_TRUE(ping);
        EXPECT_TRUE(ping->node.starts_with("peer"));
        ++pings[std::string(ping->source.node)];
        ++in_slice;
        node.receive_message(Ack{.sequence = ping->sequence, .payload = {}});
      }
      EXPECT_LE(in_slice, 2);
    }
    ASSERT_EQ(pings.size(), hosted_members + 1);
    for (const auto& [name, count] : pings) EXPECT_EQ(count, 1) << name;
  }
  EXPECT_EQ(node.stats().counters.probes_failed, 0u);
}

TEST(Hosting, ThousandsOfMembersKeepProbeRate) {
  constexpr std::size_t many = 3'000;
  EngineOptions options = LoneNode::options_named("me0");
  options.capacity.members_max = 4'096;
  options.capacity.hosted_max = 4'096;
  options.swim.push_pull_interval = Duration::zero();
  for (std::size_t i = 1; i < many; ++i) {
    options.hosted.push_back({"me" + std::to_string(i), options.advertise, ""});
  }
  LoneNode node(options);
  add_peers(node, 5);
  node.advance(milliseconds(999));
  std::set<std::string> probers;
  std::size_t pings = 0;
  for (int slice = 0; slice < 101; ++slice) {
    node.advance(milliseconds(10));
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      const auto ping = decode_ping(body_of(message), scratch);
      probers.insert(std::string(ping->source.node));
      ++pings;
      node.receive_message(Ack{.sequence = ping->sequence, .payload = {}});
    }
  }
  // A probe may find no target if the probe order wraps and is reshuffled during the search.
  EXPECT_GE(probers.size(), many - 10);
  EXPECT_NEAR(static_cast<double>(pings), 1.01 * many, 40);
}

TEST(Hosting, ProbesOfLargeGatewayWaitForAcks) {
  EngineOptions options = LoneNode::options_named("me0");
  options.capacity.members_max = options.capacity.hosted_max = 16'384;
  for (int i = 1; i < 10'000; ++i)
    options.hosted.push_back({"me" + std::to_string(i), options.advertise, ""});
  LoneNode node(options);
  add_peers(node, 50);
  node.advance(milliseconds(1'200));  // probes start after one second
  EXPECT_EQ(node.stats().counters.probes_sent, 512u);
  EXPECT_GT(node.stats().counters.probes_skipped, 1'400u);
  for (const ByteVector& message : node.take_messages(MessageType::ping)) {
    Scratch scratch;
    node.receive_message(
        Ack{.sequence = decode_ping(body_of(message), scratch)->sequence, .payload = {}});
  }
  node.advance(milliseconds(100));
  EXPECT_EQ(node.stats().counters.probes_sent, 1'024u);
}

// Each probe of the only peer takes a pass over all members.
TEST(Hosting, LargeGatewayBoundsItsSearchForProbeTargets) {
  constexpr std::uint32_t members = 32'768;
  EngineOptions options = options_with_hosted(members - 1);
  options.capacity.members_max = options.capacity.hosted_max = members + 1;
  options.capacity.queue_slab_bytes = 16 << 20;
  LoneNode node(options);
  add_peers(node, 1);
  node.advance(milliseconds(1'100));
  EXPECT_GT(node.stats().counters.probes_sent, 5U);
  EXPECT_LT(node.stats().counters.probes_sent, 40U);
}

TEST(Hosting, EachMemberRefutesWithItsOwnIncarnation) {
  EngineOptions options = options_with_hosted();
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  add_peers(node, 1);
  node.advance(seconds(3));
  node.take_packets();
  node.receive_message(Suspect{.incarnation = Incarnation{4}, .node = "me3", .from = "peer0"});
  node.receive_message(Dead{.incarnation = Incarnation{6}, .node = "me7", .from = "peer0"});
  node.advance(seconds(1));
  std::map<std::string, std::uint32_t> newest;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    auto& incarnation = newest[std::string(alive->node)];
    incarnation = std::max(incarnation, to_number(alive->incarnation));
  }
  EXPECT_EQ(newest["me3"], 5u);
  EXPECT_EQ(newest["me7"], 7u);
  EXPECT_EQ(node.stats().counters.refutations, 2u);
  EXPECT_EQ(node.stats().health_score, 0u) << "the first member was not accused";
}

TEST(Hosting, AddsMembersAtRunTime) {
  LoneNode node(options_with_hosted(0));
  add_peers(node, 1);
  const Endpoint at{IpAddress::v4(127, 0, 0, 1), 7946};
  node.command({.request_id = 1, .what = commands::Host{.advertise = at, .name = "late"}});
  EXPECT_EQ(finished(node), (std::vector<Done>{{1, CommandResult::ok, ""}}));
  EXPECT_EQ(gossiped_incarnation(node, "late"), 1u);
  node.command({.request_id = 2, .what = commands::Host{.advertise = at, .name = "late"}});
  EXPECT_EQ(finished(node).front().result, CommandResult::name_taken);
  node.command({.request_id = 3, .what = commands::Host{.advertise = at, .name = "peer0"}});
  EXPECT_EQ(finished(node).front().result, CommandResult::name_taken);
  node.command({.request_id = 4, .what = commands::Host{.advertise = {}, .name = "nowhere"}});
  EXPECT_EQ(finished(node).front(),
            (Done{4, CommandResult::too_large, "advertise has no address"}));
  node.command({.request_id = 5, .what = commands::Unhost{.name = "unknown"}});
  EXPECT_EQ(finished(node).front().result, CommandResult::not_hosted);
}

// One gateway has failed, and another takes over its devices.
TEST(Hosting, TakesOverMemberThatFailedBehindAnotherGateway) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    EngineOptions options = options_with_hosted(0);
    options.swim.probe_interval = Duration::zero();
    ShardedNode node(options, shards);
    for (int i = 0; i < 8; ++i) {
      const std::string name = "lamp" + std::to_string(i);
      node.receive_message(0, Peer{.name = name, .host = 9}.alive(4));
      // The odd-numbered members stay alive.
      if (i % 2 == 0) node.receive_message(0, dead(name, 4, "peer"));
    }
    node.receive_message(0, Peer{.name = "peer", .host = 3}.alive(1));
    node.take_events();
    for (std::uint64_t i = 0; i < 8; ++i) {
      node.command({.request_id = 10 + i,
                    .what = commands::Host{.advertise = options.advertise,
                                           .name = "lamp" + std::to_string(i)}});
    }
    std::map<std::uint64_t, CommandResult> answers;
    for (const CapturedEvent& kept : node.take_events()) {
      if (kept.is<events::Done>()) answers[kept.request_id()] = kept.result();
    }
    for (std::uint64_t i = 0; i < 8; ++i) {
      EXPECT_EQ(answers[10 + i], i % 2 == 0 ? CommandResult::ok : CommandResult::name_taken);
    }
    node.take_packets();
    node.advance(seconds(3));
    std::map<std::string, std::uint32_t> gossiped_alive;
    for (const ByteVector& message : node.take_messages(MessageType::alive)) {
      Scratch scratch;
      const auto alive = decode_alive(body_of(message), scratch);
      if (IpAddress(alive->address) == options.advertise.address) {
        gossiped_alive[std::string(alive->node)] = to_number(alive->incarnation);
      }
    }
    EXPECT_EQ(gossiped_alive["lamp0"], 5u);
    EXPECT_FALSE(gossiped_alive.contains("lamp1"));
    const Stats stats = node.stats();
    EXPECT_EQ(stats.members_failed, 0u) << shards;
    EXPECT_EQ(stats.members_alive, 10u);
    EXPECT_EQ(stats.counters.conflicts, 0u);
  }
}

// The member left through another gateway, and this engine has received only its leave intent.
TEST(Hosting, MemberWithEarlierLeaveIntentBecomesAlive) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    EngineOptions options = options_with_hosted(0);
    options.swim.probe_interval = Duration::zero();
    ShardedNode node(options, shards);
    node.receive_message(0, Peer{.name = "peer", .host = 3}.alive(1));
    node.receive(0, user_datagram(LeaveIntent{.time = LamportTime{9}, .node = "lamp"}));
    node.command(
        {.request_id = 1, .what = commands::Host{.advertise = options.advertise, .name = "lamp"}});
    MemberStatus shown = MemberStatus::none;
    for (const CapturedEvent& kept : node.take_events()) {
      const auto* const member = kept.as<events::Member>();
      if (member != nullptr && member->name == "lamp") shown = member->status;
    }
    EXPECT_EQ(shown, MemberStatus::alive) << shards;
    node.take_packets();
    node.advance(seconds(1));
    LamportTime intent_time{};
    for (const ByteVector& message : node.take_messages(MessageType::user)) {
      if (message[1] != static_cast<std::byte>(SerfType::join)) continue;
      const auto intent = decode_join_intent(std::span(message).subspan(2));
      if (intent && intent->node == "lamp") intent_time = intent->time;
    }
    EXPECT_GT(intent_time, LamportTime{9}) << shards;
  }
}

TEST(Hosting, RejectsMembersBeyondHostedMax) {
  EngineOptions options = options_with_hosted(0);
  options.capacity.hosted_max = 2;
  LoneNode node(options);
  const Endpoint at = options.advertise;
  node.command({.request_id = 1, .what = commands::Host{.advertise = at, .name = "second"}});
  node.command({.request_id = 2, .what = commands::Host{.advertise = at, .name = "third"}});
  const std::vector<Done> done = finished(node);
  ASSERT_EQ(done.size(), 2u);
  EXPECT_EQ(done[0].result, CommandResult::ok);
  EXPECT_EQ(done[1].result, CommandResult::hosting_full);
}

TEST(Hosting, UnhostLeavesOneMemberAndFreesItsSlot) {
  LoneNode node(options_with_hosted());
  add_peers(node, 1);
  node.advance(seconds(3));
  node.take_packets();
  node.take_events();
  node.command({.request_id = 9, .what = commands::Unhost{.name = "me4"}});
  node.advance(seconds(15));
  bool leave_sent = false;
  for (const ByteVector& message : node.take_messages(MessageType::dead)) {
    Scratch scratch;
    const auto dead = decode_dead(body_of(message), scratch);
    leave_sent |= dead->node == "me4" && dead->from == "me4";
  }
  EXPECT_TRUE(leave_sent);
  bool answered = false;
  for (const Done& done : finished(node)) answered |= done == Done{9, CommandResult::ok, ""};
  EXPECT_TRUE(answered);
  EXPECT_EQ(node.stats().hosted, hosted_members);
  EXPECT_EQ(node.stats().members_left, 1u);
  node.receive_message(Ping{.sequence = SequenceNumber{1}, .node = "me4", .source = {}});
  EXPECT_TRUE(node.take_messages(MessageType::ack).empty());
  // The member can be hosted again, with a higher incarnation.
  node.command({.request_id = 10,
                .what = commands::Host{.advertise = node.options().advertise, .name = "me4"}});
  EXPECT_EQ(finished(node).front().result, CommandResult::ok);
  EXPECT_GE(gossiped_incarnation(node, "me4"), 2u);
}

// members_alive - hosted_alive must equal the number of live peers at all times, even during a
// leave.
TEST(Hosting, LivePeerCountIsStableDuringLeave) {
  LoneNode node(options_with_hosted());
  add_peers(node, 3);
  node.advance(seconds(3));
  EXPECT_EQ(node.stats().hosted_alive, hosted_members + 1);
  node.command({.request_id = 9, .what = commands::Unhost{.name = "me4"}});
  for (int i = 0; i < 150 && node.stats().hosted > hosted_members; ++i) {
    const Stats stats = node.stats();
    EXPECT_EQ(stats.members_alive - stats.hosted_alive, 3u) << i;
    node.advance(milliseconds(100));
  }
  EXPECT_EQ(node.stats().hosted_alive, hosted_members);
}

TEST(Hosting, LeaveCompletesWhenAllMembersHaveLeft) {
  LoneNode node(options_with_hosted(2));
  node.command({.request_id = 5, .what = commands::Leave{}});
  node.advance(seconds(20));
  EXPECT_EQ(finished(node), (std::vector<Done>{{5, CommandResult::ok, ""}}));
  EXPECT_EQ(node.stats().members_left, 3u);
  node.command({.request_id = 6, .what = commands::Leave{}});
  EXPECT_EQ(finished(node), (std::vector<Done>{{6, CommandResult::ok, ""}}));
}

// More members leave than there are broadcast tickets.
TEST(Hosting, MassLeaveBroadcastsIntentForEachMember) {
  constexpr std::size_t many = 150;
  EngineOptions options = options_with_hosted(many - 1);
  options.capacity.members_max = 256;
  options.capacity.hosted_max = 256;
  options.swim.probe_interval = Duration::zero();  // the peer does not ack
  LoneNode node(options);
  add_peers(node, 1);
  node.advance(seconds(1));
  node.take_packets();
  node.command({.request_id = 5, .what = commands::Leave{}});
  std::set<std::string> intents;
  for (const ByteVector& message : gossiped(node, SerfType::leave, seconds(30))) {
    const auto intent = decode_leave_intent(body_of(message));
    if (intent) intents.insert(std::string(intent->node));
  }
  EXPECT_EQ(intents.size(), many);
  EXPECT_EQ(node.stats().members_left, many);
  EXPECT_EQ(node.stats().members_failed, 0u);
  EXPECT_EQ(finished(node).back(), (Done{5, CommandResult::ok, ""}));
}

TEST(Hosting, AbandonedMemberIsDetectedByItsOwnEngine) {
  EngineOptions options = options_with_hosted(3);
  LoneNode node(options);
  add_peers(node, 1);
  node.advance(seconds(1));
  node.take_events();
  node.command({.request_id = 3, .what = commands::Abandon{.name = "me2"}});
  bool failed = false;
  for (int step = 0; step < 600 && !failed; ++step) {
    node.advance(milliseconds(100));
    for (const SentPacket& packet : node.take_packets()) {
      for (const ByteVector& message : packet.messages) {
        if (message.front() != static_cast<std::byte>(MessageType::ping)) continue;
        Scratch scratch;
        const auto ping = decode_ping(body_of(message), scratch);
        if (ping->node == "me2") {
          node.receive_message(*ping);  // the ping loops back to this node and gets no ack
        } else {
          node.receive_message(Ack{.sequence = ping->sequence, .payload = {}});
        }
      }
    }
    for (const StreamOp& op : node.take_stream_ops()) {  // its TCP pings are refused too
      if (op.kind == StreamOp::Kind::connect)
        node.stream_event({.kind = StreamEvent::Kind::failed, .stream = op.stream, .bytes = {}});
    }
    failed = member_events(node, MemberEventKind::failed, "me2") > 0;
  }
  EXPECT_TRUE(failed);
  EXPECT_EQ(node.stats().members_failed, 1u);
  EXPECT_EQ(node.stats().hosted, 3u);
}

// The process behind a hosted member has crashed, and the gateway reports the failure.
TEST(Hosting, FailBroadcastsDeadFromAnotherHostedMember) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    EngineOptions options = options_with_hosted(8);
    options.swim.probe_interval = Duration::zero();
    ShardedNode node(options, shards);
    node.receive_message(0, Peer{.name = "peer", .host = 3}.alive(1));
    node.advance(seconds(3));
    node.take_packets();
    node.take_events();
    // Includes the first member, which is normally the sender of such messages.
    for (const std::string name : {"me0", "me3", "me5"}) {
      node.command({.request_id = 7, .what = commands::Fail{.name = name}});
      std::size_t failed = 0, done = 0;
      for (const CapturedEvent& kept : node.take_events()) {
        failed += kept.is(MemberEventKind::failed) && kept.name() == name;
        done += kept.is<events::Done>() && kept.result() == CommandResult::ok;
      }
      EXPECT_EQ(failed, 1u) << name << ", " << shards << " shards";
      EXPECT_EQ(done, 1u);
    }
    node.advance(seconds(1));
    std::set<std::string> dead;
    for (const ByteVector& message : node.take_messages(MessageType::dead)) {
      Scratch scratch;
      const auto gossiped_alive = decode_dead(body_of(message), scratch);
      ASSERT_TRUE(gossiped_alive);
      EXPECT_NE(gossiped_alive->node, gossiped_alive->from)
          << "a dead message from the member itself means a leave";
      EXPECT_FALSE(gossiped_alive->from.empty());
      dead.insert(std::string(gossiped_alive->node));
    }
    EXPECT_EQ(dead, (std::set<std::string>{"me0", "me3", "me5"}));
    // A stale alive message is ignored, and the node does not refute its own dead message.
    node.receive_message(0, Peer{.name = "me3", .host = 1}.alive(1));
    Stats stats = node.stats();
    EXPECT_EQ(stats.hosted, 6u);
    EXPECT_EQ(stats.members_failed, 3u);
    EXPECT_EQ(stats.members_left, 0u);
    EXPECT_EQ(stats.counters.refutations, 0u);
    // The process restarts.
    node.command(
        {.request_id = 8, .what = commands::Host{.advertise = options.advertise, .name = "me3"}});
    stats = node.stats();
    EXPECT_EQ(stats.hosted, 7u);
    EXPECT_EQ(stats.members_failed, 2u);
  }
}

TEST(Hosting, FailOfLastMemberIsNotReportedAsLeave) {
  LoneNode node(options_with_hosted(0));
  add_peers(node, 1);
  node.advance(seconds(3));
  node.take_packets();
  node.command({.request_id = 1, .what = commands::Fail{.name = "me0"}});
  node.command({.request_id = 2, .what = commands::Fail{.name = "me0"}});
  node.command({.request_id = 3, .what = commands::Fail{.name = "peer0"}});
  const std::vector<Done> done = finished(node);
  ASSERT_EQ(done.size(), 3u);
  EXPECT_EQ(done[0].result, CommandResult::ok);
  EXPECT_EQ(done[1].result, CommandResult::not_hosted);
  EXPECT_EQ(done[2].result, CommandResult::not_hosted);
  EXPECT_EQ(node.stats().members_failed, 1u);
  node.advance(seconds(1));
  const auto messages = node.take_messages(MessageType::dead);
  ASSERT_FALSE(messages.empty());
  Scratch scratch;
  EXPECT_EQ(decode_dead(body_of(messages.front()), scratch)->from, "");
}

TEST(Hosting, FailIsRejectedDuringLeave) {
  LoneNode node(options_with_hosted(2));
  add_peers(node, 1);
  node.advance(seconds(1));
  node.command({.request_id = 1, .what = commands::Unhost{.name = "me1"}});
  node.take_events();
  node.command({.request_id = 2, .what = commands::Fail{.name = "me1"}});
  EXPECT_EQ(finished(node).front().result, CommandResult::leave_in_progress);
  node.advance(seconds(15));
  EXPECT_EQ(finished(node).front(), (Done{1, CommandResult::ok, ""}));
  EXPECT_EQ(node.stats().members_left, 1u);
}

TEST(HostingOptions, ErrorNamesInvalidMember) {
  EngineOptions options = options_with_hosted(1);
  options.hosted[0].meta.assign(513, 'x');
  EXPECT_EQ(validate(options).value_or(""),
            "hosted member \"me1\": Encoded length of tags exceeds limit of 512 bytes");
  options = options_with_hosted(1);
  options.hosted[0].name.clear();
  EXPECT_EQ(validate(options).value_or(""), "hosted member \"\": name is empty");
  options = options_with_hosted(3);
  options.capacity.hosted_max = 3;
  EXPECT_EQ(validate(options).value_or(""), "hosted members is 4, must be at most 3");
}

}  // namespace
}  // namespace starling::test
