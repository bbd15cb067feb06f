// A push/pull state gathered from several shards must equal the state of a single shard.
#include "core/sync/local_state_gather.h"

#include <gtest/gtest.h>

#include <map>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "wire/push_pull.h"
#include "wire/serf_state.h"

namespace starling::test {
namespace {

struct Found {
  std::map<std::string, std::int64_t> nodes;
  std::int64_t announced = 0;
  std::map<std::string, std::uint64_t> statuses;
  std::vector<std::string> left;
  std::size_t state_bytes = 0;

  bool on_header(const PushPullHeader& header) {
    announced = header.nodes;
    return true;
  }
  bool on_node(const NodeState& node) {
    nodes[std::string(node.name)] = node.state;
    return true;
  }
  bool on_user_state(Bytes part) {
    state.insert(state.end(), part.begin(), part.end());
    return true;
  }
  void on_member_clock(LamportTime) {}
  void on_event_clock(LamportTime) {}
  void on_query_clock(LamportTime) {}
  void on_left_member(std::string_view name) { left.emplace_back(name); }
  void on_status(std::string_view name, LamportTime time) {
    statuses[std::string(name)] = to_number(time);
  }
  void on_event(const UserEvent&) {}
  ByteVector state;
};

// Plays a peer that joins over a stream, and returns the node's response.
ByteVector join_response_of(ShardedNode& node) {
  node.take_stream_ops();
  std::array<std::byte, 64> buffer;
  Writer request(buffer);
  encode(PushPullHeader{.nodes = 0, .user_state_bytes = 0, .join = true}, request,
         SignedStyle::unsigned_form);
  const StreamId id{stream_accepted_bit | 1};
  node.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = {}, .bytes = {}});
  node.stream_event(
      {.kind = StreamEvent::Kind::readable, .stream = id, .peer = {}, .bytes = request.written()});
  ByteVector response;
  for (std::size_t before = SIZE_MAX; std::exchange(before, response.size()) != response.size();) {
    for (const StreamOp& op : node.take_stream_ops()) {
      if (op.kind != StreamOp::Kind::write) continue;
      response.insert(response.end(), op.bytes.begin(), op.bytes.end());
      node.stream_event({.kind = StreamEvent::Kind::written, .stream = id});
    }
  }
  return response;
}

Found read(const ByteVector& response) {
  Found found;
  if (response.empty()) return found;
  std::vector<std::byte> carry(65'536);
  PushPullReader reader({}, carry);
  const auto progress = reader.feed(Bytes(response).subspan(1), found);
  EXPECT_TRUE(progress && *progress == PushPullReader::Progress::done);
  std::vector<std::byte> state_carry(65'536);
  SerfStateReader state(state_carry);
  EXPECT_TRUE(state.feed(Bytes(found.state).subspan(1), found));
  return found;
}

Found small_state(std::uint32_t shards) {
  ShardedNode node(LoneNode::options_named("me"), shards);
  for (int i = 0; i < 30; ++i) {
    node.receive_message(0, Peer{.name = "peer" + std::to_string(i)}.alive(1));
  }
  node.receive(0, user_datagram(LeaveIntent{.time = LamportTime{7}, .node = "peer3"}));
  node.receive_message(0, dead("peer3", 1, "peer3"));
  node.receive_message(0, dead("peer4", 1, "peer1"));
  node.receive(0, user_datagram(LeaveIntent{.time = LamportTime{9}, .node = "peer5"}));
  return read(join_response_of(node));
}

TEST(LocalStateGatherTest, ContainsMembersOfAllShards) {
  const Found one = small_state(1);
  EXPECT_EQ(one.nodes.size(), 31u);
  EXPECT_EQ(one.announced, 31);
  EXPECT_EQ(one.left, std::vector<std::string>{"peer3"});
  for (const std::uint32_t shards : {2u, 5u}) {
    const Found several = small_state(shards);
    EXPECT_EQ(several.nodes, one.nodes);
    EXPECT_EQ(several.announced, one.announced);
    EXPECT_EQ(several.left, one.left);
    EXPECT_EQ(several.statuses, one.statuses);
  }
}

// Peers reject an oversized state, however many shards contributed to it. A truncated state
// contains all local members and as many others as fit.
class TruncatedLocalState : public testing::TestWithParam<std::uint32_t> {
 protected:
  static constexpr std::uint32_t hosted_members = 20, others = 3'000;
  static EngineOptions options() {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = 4'096;
    options.capacity.event_ring_bytes = 64u << 20;
    for (std::uint32_t i = 0; i < hosted_members; ++i) {
      options.hosted.push_back({"hosted" + std::to_string(i), options.advertise, ""});
    }
    return options;
  }
  // Some members fail or leave, because Serf's state includes those too.
  static ByteVector state_with(const EngineOptions& options) {
    ShardedNode node(options, GetParam());
    for (std::uint32_t i = 0; i < others; ++i) {
      const std::string name = "a-member-with-a-name-" + std::to_string(i);
      node.receive_message(0, Peer{.name = name}.alive(1));
      if (i % 10 == 0) node.receive_message(0, dead(name, 1, i % 20 == 0 ? name : "me"));
    }
    return join_response_of(node);
  }
};

TEST_P(TruncatedLocalState, RespectsByteLimitAndKeepsLocalMembers) {
  EngineOptions limited = options();
  limited.state_limits.bytes_max = 200'000;
  const ByteVector response = state_with(limited);
  EXPECT_LE(response.size(), 200'000u);
  EXPECT_GE(response.size(), 100'000u) << "the state should use at least half of the limit";
  const Found found = read(response);
  EXPECT_EQ(static_cast<std::size_t>(found.announced), found.nodes.size());
  EXPECT_TRUE(found.nodes.contains("me"));
  for (std::uint32_t i = 0; i < hosted_members; ++i) {
    EXPECT_TRUE(found.nodes.contains("hosted" + std::to_string(i)));
  }
}

TEST_P(TruncatedLocalState, RespectsEncryptedByteLimit) {
  EngineOptions limited = options();
  std::array<std::byte, 16> key{};
  ASSERT_TRUE(limited.keyring.add(*AesKey::from(key)));
  limited.verify_incoming = false;  // the test's request is not encrypted
  limited.state_limits.sealed_bytes_max = 100'000;
  const ByteVector response = state_with(limited);
  EXPECT_LE(response.size(), 100'000u);
  EXPECT_GE(response.size(), 50'000u);
}

TEST_P(TruncatedLocalState, RespectsNodeLimit) {
  EngineOptions limited = options();
  limited.state_limits.nodes_max = 500;
  const Found found = read(state_with(limited));
  EXPECT_LE(found.nodes.size(), 500u);
  EXPECT_GE(found.nodes.size(), 450u);
  EXPECT_TRUE(found.nodes.contains("hosted0"));
}
INSTANTIATE_TEST_SUITE_P(Shards, TruncatedLocalState, testing::Values(1u, 2u, 8u));

}  // namespace
}  // namespace starling::test
