// Serving and dialing streams (protocol/memberlist sections 5, 11.2 and 15). Also replays requests
// recorded against a live Go node and compares the responses.
#include <gtest/gtest.h>

#include "core/stream/inbound.h"
#include "tests/core/events/log_packets.h"
#include "tests/support/lone_node.h"
#include "tests/support/message_json.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/stream_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;

// The node's response on one accepted stream, and whether the node ended the stream.
struct StreamResponse {
  ByteVector bytes;
  bool ended = false;
};

// Plays a peer that dials, sends `request` in chunks of `piece` bytes, and optionally half-closes.
StreamResponse ask(LoneNode& node, Bytes request, std::size_t piece, bool half_close) {
  StreamResponse response;
  node.take_stream_ops();
  const auto settle = [&] {
    for (const StreamOp& op : node.take_stream_ops()) {
      if (op.stream != accepted) continue;
      if (op.kind == StreamOp::Kind::write) {
        response.bytes = to_vector(op.bytes);
        node.stream_event(
            {.kind = StreamEvent::Kind::written, .stream = accepted, .peer = dialer, .bytes = {}});
        for (const StreamOp& end : node.take_stream_ops()) {
          response.ended |= end.kind == StreamOp::Kind::close;
        }
      } else {
        response.ended = true;
      }
    }
  };
  node.stream_event(
      {.kind = StreamEvent::Kind::accepted, .stream = accepted, .peer = dialer, .bytes = {}});
  for (std::size_t at = 0; at < request.size() && !response.ended; at += piece) {
    const Bytes part = request.subspan(at, std::min(piece, request.size() - at));
    node.stream_event(
        {.kind = StreamEvent::Kind::readable, .stream = accepted, .peer = dialer, .bytes = part});
    settle();
  }
  if (!response.ended && half_close) {
    node.stream_event(
        {.kind = StreamEvent::Kind::closed, .stream = accepted, .peer = dialer, .bytes = {}});
    settle();
  }
  if (!response.ended) {
    node.advance(node.options().swim.stream_timeout + 1ms);
    settle();
  }
  return response;
}

class LiveScenarios : public testing::TestWithParam<std::string> {
 protected:
  static LoneNode target(bool encrypted) {
    EngineOptions options = LoneNode::options_named("tgt");
    options.swim.probe_interval = Duration::zero();
    options.swim.gossip_interval = Duration::zero();
    options.swim.push_pull_interval = Duration::zero();
    if (encrypted) {
      const ByteVector key = from_hex("000102030405060708090a0b0c0d0e0f");
      EXPECT_TRUE(options.keyring.add(*AesKey::from(key)));
    }
    // The recorded node ran memberlist without Serf.
    options.versions.delegate_min = options.versions.delegate_max =
        options.versions.delegate_current = 0;
    return LoneNode(options);
  }
};

TEST_P(LiveScenarios, StreamResponsesMatchRecordedGoNode) {
  const bool encrypted = GetParam() == "encrypted";
  for (const json& scenario :
       load_vectors("memberlist.json")["live_scenarios"]["head"][GetParam()]["tcp"]) {
    SCOPED_TRACE(scenario["case"].get<std::string>());
    const std::string digits = scenario["request_hex"];
    if (digits.find('(') != std::string::npos) continue;  // only its length was recorded
    const ByteVector request = from_hex(digits);
    for (const std::size_t piece : {std::size_t{1}, std::size_t{7}, request.size() + 1}) {
      LoneNode node = target(encrypted);
      const bool half_close = scenario["half_close"].get<bool>() || request.empty();
      const StreamResponse response = ask(node, request, piece, half_close);
      EXPECT_TRUE(response.ended);
      const json& recorded = scenario["response"];
      if (scenario["crashed"] != false) continue;  // this request crashed the Go node
      if (recorded.is_null()) {
        EXPECT_TRUE(response.bytes.empty()) << to_hex(response.bytes);
        continue;
      }
      ASSERT_FALSE(response.bytes.empty());
      if (encrypted) {
        EXPECT_EQ(response.bytes.front(), std::byte{10});
        continue;
      }
      const json message = describe(response.bytes, Carrier::stream);
      const json expected = canonical(recorded["message"]);
      EXPECT_EQ(message["type"], expected["type"]) << message.dump();
      if (expected["type"] == "ackResp") {
        EXPECT_EQ(message, expected);
      }
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Head, LiveScenarios, testing::Values("plain", "encrypted"));

TEST(LiveScenariosOnDatagrams, AcksMatchRecordedGoNode) {
  for (const bool encrypted : {false, true}) {
    const char* const kind = encrypted ? "encrypted" : "plain";
    for (const json& scenario :
         load_vectors("memberlist.json")["live_scenarios"]["head"][kind]["udp"]) {
      SCOPED_TRACE(scenario["case"].get<std::string>());
      const std::string digits = scenario["request_hex"];
      if (digits.find('(') != std::string::npos) continue;
      EngineOptions options = LoneNode::options_named("tgt");
      if (encrypted) {
        const ByteVector key = from_hex("000102030405060708090a0b0c0d0e0f");
        EXPECT_TRUE(options.keyring.add(*AesKey::from(key)));
      }
      LoneNode node(options);
      node.receive(from_hex(digits));
      std::vector<std::uint32_t> acks;
      for (const ByteVector& message : node.take_messages(MessageType::ack)) {
        Scratch scratch;
        acks.push_back(to_number(decode_ack(body_of(message), scratch)->sequence));
      }
      if (scenario["ack_seqnos"].is_array()) {
        EXPECT_EQ(json(acks), scenario["ack_seqnos"]);
      } else {
        // Anti-amplification: one datagram triggers at most two acks (docs/concepts/security.md).
        const auto there = scenario["packets_back"].get<std::size_t>();
        EXPECT_EQ(acks.size(), std::min<std::size_t>(there, 2));
      }
    }
  }
}

EngineOptions silent(std::string name, std::uint8_t host) {
  EngineOptions options = LoneNode::options_named(std::move(name));
  options.advertise.address = IpAddress::v4(127, 0, 0, host);
  options.swim.probe_interval = Duration::zero();
  options.swim.gossip_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  return options;
}

std::optional<CommandResult> result_of(LoneNode& node, std::uint64_t request_id) {
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::Done>() && kept.request_id() == request_id) {
      return kept.result();
    }
  }
  return std::nullopt;
}

class JoinForms : public testing::TestWithParam<std::tuple<bool, bool, std::string>> {};

TEST_P(JoinForms, BothSidesKnowEachOtherAfterJoin) {
  const auto& [compress, encrypt, label] = GetParam();
  EngineOptions first = silent("a", 2);
  EngineOptions second = silent("b", 3);
  for (EngineOptions* options : {&first, &second}) {
    options->compress = compress;
    options->label = label;
    if (encrypt) {
      EXPECT_TRUE(
          options->keyring.add(*AesKey::from(from_hex("000102030405060708090a0b0c0d0e0f"))));
    }
  }
  LoneNode a(first);
  LoneNode b(second);
  b.command({.what = commands::UserEvent{.name = "old", .payload = as_bytes("x")}});
  a.command({.request_id = 1, .what = commands::Join{.at = second.advertise, .announce = true}});
  exchange(a, b);
  EXPECT_EQ(result_of(a, 1), CommandResult::ok);
  EXPECT_EQ(a.stats().members_alive, 2u);
  EXPECT_EQ(b.stats().members_alive, 2u);
  EXPECT_EQ(a.stats().counters.user_events, 1u) << "events are replayed";
  EXPECT_EQ(a.stats().event_time, b.stats().event_time);
  EXPECT_EQ(a.stats().intent_queue, 1u) << "the join intent";
  EXPECT_EQ(a.stats().streams, 0u);
  EXPECT_EQ(b.stats().streams, 0u);
  for (LoneNode* node : {&a, &b}) {
    EXPECT_EQ(node->stats().counters.stream_messages_out, 1u);
    EXPECT_GT(node->stats().counters.stream_bytes_out, 100u);
  }
}

INSTANTIATE_TEST_SUITE_P(Forms, JoinForms,
                         testing::Combine(testing::Bool(), testing::Bool(),
                                          testing::Values("", "blue")));

TEST(Join, CanSkipOlderEvents) {
  LoneNode a(silent("a", 2));
  LoneNode b(silent("b", 3));
  b.command({.what = commands::UserEvent{.name = "old", .payload = as_bytes("x")}});
  a.command(
      {.request_id = 1, .what = commands::Join{.at = b.options().advertise, .ignore_old = true}});
  exchange(a, b);
  EXPECT_EQ(result_of(a, 1), CommandResult::ok);
  EXPECT_EQ(a.stats().counters.user_events, 0u);
}

// Another member may push its state to the node before the node's own join completes.
TEST(Join, SkipsOlderEventsFromFirstStateOfAnyPeer) {
  LoneNode a(silent("a", 2));
  LoneNode b(silent("b", 3));
  b.command({.what = commands::UserEvent{.name = "old", .payload = as_bytes("x")}});
  const Endpoint slow{IpAddress::v4(127, 0, 0, 7), 7946};
  a.command({.request_id = 1, .what = commands::Join{.at = slow, .ignore_old = true}});
  a.take_stream_ops();
  b.command({.what = commands::Join{.at = a.options().advertise}});
  exchange(b, a);
  EXPECT_EQ(a.stats().counters.user_events, 0u);
  b.command({.what = commands::UserEvent{.name = "new", .payload = as_bytes("x")}});
  b.command({.what = commands::Join{.at = a.options().advertise}});
  exchange(b, a);
  EXPECT_EQ(a.stats().counters.user_events, 1u) << "later events must be delivered";
}

TEST(Join, AfterAllPeersWereReapedSkipsNoEvent) {
  LoneNode a(silent("a", 2));
  LoneNode b(silent("b", 3));
  a.command({.what = commands::Join{.at = b.options().advertise}});
  exchange(a, b);
  a.receive_message(Dead{.incarnation = Incarnation{1}, .node = "b", .from = "a"});
  a.command({.what = commands::ForceLeave{.name = "b", .prune = true}});
  a.advance(10s);
  ASSERT_EQ(a.stats().members, 1u);
  a.command({.what = commands::Join{.at = b.options().advertise}});
  std::string record;
  LogData packet = one_event_packet({7, 1}, 1, 0, "sent while a was alone", record);
  packet.age_ms = 500;
  std::array<std::byte, 256> buffer;
  Writer message(buffer);
  encode_log_message(packet, message);
  a.receive(message.written());
  EXPECT_EQ(a.stats().counters.log_events_delivered, 1u);
}

TEST(Join, FailsIfThePeerListsNoMembers) {
  LoneNode node(silent("a", 2));
  node.command({.request_id = 1, .what = commands::Join{.at = dialer}});
  const StreamId stream = node.take_stream_ops().at(0).stream;
  std::array<std::byte, 64> buffer;
  Writer response(buffer);
  encode(PushPullHeader{.join = true}, response, SignedStyle::unsigned_form);
  using enum StreamEvent::Kind;
  for (const auto kind : {connected, written})
    node.stream_event({.kind = kind, .stream = stream, .peer = dialer, .bytes = {}});
  node.stream_event(
      {.kind = readable, .stream = stream, .peer = dialer, .bytes = response.written()});
  EXPECT_EQ(result_of(node, 1), CommandResult::bad_response);
}

TEST(Join, ReportsFailureReason) {
  LoneNode a(silent("a", 2));
  const Endpoint unreachable{IpAddress::v4(127, 0, 0, 7), 7946};
  a.command({.request_id = 1, .what = commands::Join{.at = unreachable}});
  const std::vector<StreamOp> ops = a.take_stream_ops();
  a.stream_event({.kind = StreamEvent::Kind::failed,
                  .stream = ops.at(0).stream,
                  .peer = unreachable,
                  .bytes = {},
                  .error_number = 111});
  EXPECT_EQ(result_of(a, 1), CommandResult::refused);
  a.command({.request_id = 2, .what = commands::Join{.at = unreachable}});
  a.advance(10s + 2ms);
  EXPECT_EQ(result_of(a, 2), CommandResult::timed_out);
  EXPECT_EQ(a.stats().counters.push_pulls_ended, 2u);
  EXPECT_GE(a.stats().counters.push_pull_nanoseconds, 10'000'000'000u);
  EXPECT_EQ(a.take_stream_ops().back().kind, StreamOp::Kind::close);
  EXPECT_EQ(a.stats().streams, 0u);
}

// Returns how many push/pulls a node refuses after it has learned of a member with versions `odd`.
std::uint64_t refused_after(const Versions& odd) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "old", .host = 3}.alive(1));
  const auto versions = encode_versions(odd);
  const Peer odd_peer{.name = "odd", .host = 4};
  Alive alive = odd_peer.alive(1);
  alive.versions = versions;
  node.receive_message(alive);
  std::array<std::byte, 512> buffer;
  Writer request(buffer);
  encode(PushPullHeader{.nodes = 1, .user_state_bytes = 0, .join = true}, request,
         SignedStyle::unsigned_form);
  const Peer fresh{.name = "fresh", .host = 5};
  encode(NodeState{.name = fresh.name,
                   .address = fresh.address.bytes(),
                   .port = 7946,
                   .incarnation = Incarnation{1},
                   .state = 0,
                   .versions = sane_versions},
         request);
  const StreamId id{stream_accepted_bit | 1};
  node.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = {}, .bytes = {}});
  node.stream_event(
      {.kind = StreamEvent::Kind::readable, .stream = id, .peer = {}, .bytes = request.written()});
  const Stats stats = node.stats();
  EXPECT_EQ(stats.counters.push_pulls_served, 1u);
  return stats.counters.push_pulls_refused;
}

TEST(Join, OneIncompatibleMemberDoesNotBlockOtherJoins) {
  EXPECT_EQ(refused_after({}), 0u);
  // The member uses a version that no other member supports.
  EXPECT_EQ(refused_after({.protocol_current = 9}), 0u);
  // The member supports none of the versions that the others use.
  EXPECT_EQ(refused_after({.protocol_min = 5, .protocol_current = 5}), 0u);
  EXPECT_EQ(refused_after({.delegate_min = 9, .delegate_max = 9, .delegate_current = 9}), 0u);
}

TEST(Join, RefusesClusterWithIncompatibleVersions) {
  LoneNode a(silent("a", 2));
  EngineOptions bare = silent("b", 3);
  bare.versions.delegate_min = bare.versions.delegate_max = bare.versions.delegate_current = 0;
  LoneNode b(bare);
  a.command({.request_id = 1, .what = commands::Join{.at = bare.advertise}});
  exchange(a, b);
  EXPECT_EQ(result_of(a, 1), CommandResult::versions);
  EXPECT_EQ(a.stats().nodes, 1u);
  EXPECT_EQ(b.stats().nodes, 1u);
}

TEST(Restart, IncarnationExceedsThatOfPreviousRun) {
  LoneNode b(silent("b", 3));
  // b still has the row of a's previous run.
  const Peer earlier{.name = "a", .host = 2};
  b.receive_message(earlier.alive(5));
  b.receive_message(dead("a", 5, "b"));
  LoneNode a(silent("a", 2));
  a.command({.request_id = 1, .what = commands::Join{.at = b.options().advertise}});
  exchange(a, b);
  EXPECT_EQ(result_of(a, 1), CommandResult::ok);
  EXPECT_EQ(a.stats().incarnation, 6u);
}

TEST(Streams, RefusesStreamsBeyondPoolSize) {
  LoneNode node(silent("a", 2));
  const std::uint32_t limit = node.options().capacity.streams_max;
  for (std::uint32_t i = 0; i <= limit; ++i) {
    node.stream_event({.kind = StreamEvent::Kind::accepted,
                       .stream = StreamId{stream_accepted_bit | i},
                       .peer = dialer,
                       .bytes = {}});
  }
  EXPECT_EQ(node.stats().streams, limit);
  EXPECT_EQ(node.stats().counters.streams_refused, 1u);
  node.advance(node.options().swim.stream_timeout + 2ms);
  EXPECT_EQ(node.stats().streams, 0u) << "idle streams must time out";
}

// A node whose budget is always spent, and that has just received a Serf peer's compressed and
// encrypted state.
class BudgetedStreams : public testing::Test {
 protected:
  static constexpr std::size_t members = 3'000;
  BudgetedStreams() {
    node_.budget.clock = [](void*) { return std::uint64_t{0}; };
    ByteVector buffer(1 << 20);
    Writer state(buffer);
    encode(PushPullHeader{.nodes = members}, state, SignedStyle::unsigned_form);
    for (std::size_t i = 0; i < members; ++i) {
      const std::string name = "member-" + std::to_string(i);
      const Peer peer{.name = name};
      const Alive row = peer.alive(1);
      encode(NodeState{.name = row.node,
                       .address = row.address,
                       .port = row.port,
                       .incarnation = row.incarnation,
                       .versions = row.versions},
             state);
    }
    node_.advance({});
    node_.take_events();
    request(accepted, state.written());
  }
  static EngineOptions options() {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = 4'096;
    EXPECT_TRUE(options.keyring.add(*AesKey::from(ByteVector(16))));
    return options;
  }
  void request(StreamId id, Bytes message) {
    Cipher cipher(node_.options().keyring);
    ByteVector scratch(1 << 20), out(1 << 20);
    out.resize(std::make_unique<EnvelopeEncoder>()->stream(message, true, SIZE_MAX, {}, cipher,
                                                           Nonce{}, scratch, out));
    node_.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = dialer});
    node_.stream_event({.kind = StreamEvent::Kind::readable, .stream = id, .bytes = out});
  }
  // Polls once, and returns the number of events.
  std::size_t poll() {
    node_.receive_burst({}, 0, {});
    return node_.take_events().size();
  }

  LoneNode node_{options()};
};

TEST_F(BudgetedStreams, MergeAndResponseTakeManyShortPolls) {
  std::size_t merging = 0, encoding = 0;
  while (node_.take_stream_ops().empty()) {
    const std::size_t events = poll();
    ASSERT_LE(events, 128u);
    ASSERT_LT(++(events > 0 ? merging : encoding), members);
  }
  EXPECT_GT(merging, members / 64);
  EXPECT_GT(encoding, members / 64);
}

TEST_F(BudgetedStreams, PingIsAckedWhileAStateIsDecrypted) {
  const StreamId other{stream_accepted_bit | 2};
  request(other, from_hex("0081a55365714e6f05"));
  const std::vector<StreamOp> ops = node_.take_stream_ops();
  ASSERT_EQ(ops.size(), 1u);
  EXPECT_EQ(ops[0].stream, other);
  node_.advance(10ms);
  EXPECT_EQ(node_.stats().counters.push_pulls_served, 1u);
}

TEST_F(BudgetedStreams, ClosedStreamIsMergedWithoutOperationsOnItsReusedId) {
  node_.stream_event({.kind = StreamEvent::Kind::closed, .stream = accepted});
  node_.take_stream_ops();
  node_.stream_event({.kind = StreamEvent::Kind::accepted, .stream = accepted, .peer = dialer});
  node_.advance(10ms);
  for (const StreamOp& op : node_.take_stream_ops()) EXPECT_NE(op.stream, accepted);
  EXPECT_EQ(node_.stats().counters.push_pulls_served, 1u);
}

TEST_F(BudgetedStreams, RequestThatWaitsForTheBudgetIsNotEvicted) {
  node_.receive_burst({}, 0, 2s);
  for (std::uint32_t id = 2; id < 12; ++id)
    node_.stream_event({.kind = StreamEvent::Kind::accepted,
                        .stream = StreamId{stream_accepted_bit | id},
                        .peer = dialer});
  node_.advance(10ms);
  EXPECT_EQ(node_.stats().counters.push_pulls_served, 1u);
}

TEST_F(BudgetedStreams, ResponseIsOwedForACompleteRequestUntilTheTimeout) {
  const StreamId other{stream_accepted_bit | 2};
  node_.stream_event({.kind = StreamEvent::Kind::accepted, .stream = other, .peer = dialer});
  EXPECT_FALSE(node_.shard().owes_response(other));
  for (; node_.take_stream_ops().empty(); poll())
    ASSERT_TRUE(node_.shard().owes_response(accepted));
  node_.advance(node_.options().swim.stream_timeout + 1s);
  EXPECT_FALSE(node_.shard().owes_response(accepted));
}

}  // namespace
}  // namespace starling::test
