// Fetching member updates between starling peers (wire/extension.h).
#include "core/membership/member_fetch.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "tests/support/sync_cookie.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

MemberId id_of(std::string_view name, std::uint32_t incarnation) {
  return {.name = to_number(hash_name(name)), .incarnation = Incarnation{incarnation}};
}

template <class Message>
ByteVector member_ids_message(SyncCookie cookie, const std::vector<MemberId>& ids) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(cookie, Message{}, out);
  for (const MemberId& id : ids) write_fields(id, out);
  return to_vector(out.written());
}

struct SentMemberIds {
  Endpoint to;
  SyncCookie cookie{};
  std::vector<std::uint64_t> names;
  std::size_t bytes = 0;
};
template <class Kind, class SomeNode>
std::vector<SentMemberIds> sent_member_ids(SomeNode& node) {
  std::vector<SentMemberIds> found;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (!is_about_members(message)) continue;
      const ExtensionMessage extension = decode_extension(Bytes(message).subspan(1)).value();
      const auto* kind = std::get_if<Kind>(&extension.body);
      if (kind == nullptr) continue;
      SentMemberIds& one = found.emplace_back(packet.to, extension.cookie);
      one.bytes = message.size();
      kind->ids.for_each([&](const MemberId& id) { one.names.push_back(id.name); });
    }
  }
  return found;
}

const Endpoint second_announcer{IpAddress::v4(127, 0, 0, 10), 7946};

TEST(MemberFetch, RequestsOlderOrMissingRow) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "old", .host = 2}.alive(1));
  node.receive_message(Peer{.name = "known", .host = 3}.alive(2));
  node.take_packets();
  node.receive(member_ids_message<MemberIHave>(
      SyncCookie{77}, {id_of("old", 2), id_of("known", 2), id_of("known", 1), id_of("new", 1)}));
  const std::vector<SentMemberIds> requests = sent_member_ids<MemberIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].to, default_sender);
  EXPECT_EQ(requests[0].cookie, SyncCookie{77}) << "the announcer's cookie must be echoed";
  EXPECT_EQ(requests[0].names,
            (std::vector{to_number(hash_name("old")), to_number(hash_name("new"))}));
}

// The member may have restarted elsewhere, with incarnation 1.
TEST(MemberFetch, RequestsMemberThatIsDeadLocally) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "gone", .host = 3}.alive(5));
  node.receive_message(dead("gone", 5, "other"));
  node.take_packets();
  node.receive(member_ids_message<MemberIHave>(SyncCookie{77}, {id_of("gone", 1)}));
  const std::vector<SentMemberIds> requests = sent_member_ids<MemberIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].names, std::vector{to_number(hash_name("gone"))});
}

TEST(MemberFetch, RetriesUntilUpdateArrives) {
  LoneNode node = quiet_node();
  node.receive(member_ids_message<MemberIHave>(SyncCookie{77}, {id_of("new", 1)}));
  node.receive(member_ids_message<MemberIHave>(SyncCookie{78}, {id_of("new", 1)}),
               second_announcer);
  EXPECT_EQ(sent_member_ids<MemberIWant>(node).size(), 1u) << "only one request may be in flight";
  node.advance(50ms);
  const std::vector<SentMemberIds> again = sent_member_ids<MemberIWant>(node);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].to, second_announcer);
  node.receive_message(Peer{.name = "new", .host = 4}.alive(1));
  node.advance(10s);
  EXPECT_TRUE(sent_member_ids<MemberIWant>(node).empty());
}

// Members that lack the newest update may still gossip an older one.
TEST(MemberFetch, KeepsRequestingAfterOlderUpdateArrives) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "changed", .host = 4}.alive(1));
  node.take_packets();
  node.receive(member_ids_message<MemberIHave>(SyncCookie{77}, {id_of("changed", 3)}));
  EXPECT_EQ(sent_member_ids<MemberIWant>(node).size(), 1u);
  node.receive_message(Peer{.name = "changed", .host = 4}.alive(2));
  node.advance(50ms);
  EXPECT_EQ(sent_member_ids<MemberIWant>(node).size(), 1u);
  node.receive_message(Peer{.name = "changed", .host = 4}.alive(3));
  node.advance(10s);
  EXPECT_TRUE(sent_member_ids<MemberIWant>(node).empty());
}

TEST(MemberFetch, StopsAfterRetryLimit) {
  LoneNode node = quiet_node();
  node.receive(member_ids_message<MemberIHave>(SyncCookie{77}, {id_of("unknown", 1)}));
  node.advance(10s);
  EXPECT_EQ(sent_member_ids<MemberIWant>(node).size(), WantList::requests_max);
}

TEST(MemberFetch, ServesOriginalAliveToRequesterWithValidCookie) {
  LoneNode node = quiet_node();
  const Peer peer{.name = "web-1", .host = 2};
  const Alive update = peer.alive(7, as_bytes("role=web"));
  node.receive_message(update);
  node.receive_message(Peer{.name = "gone", .host = 3}.alive(1));
  node.receive_message(dead("gone", 1, "web-1"));
  node.advance(20s);
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(member_ids_message<MemberIWant>(
      cookie, {id_of("web-1", 0), id_of("unknown", 0), id_of("gone", 0), id_of("me", 0)}));
  const std::vector<ByteVector> responses = node.take_messages(MessageType::alive);
  ASSERT_EQ(responses.size(), 2u) << "dead and unknown members must not be served";
  EXPECT_EQ(responses[0], datagram_of(update));
}

// The response to a forged request must not be larger than the request.
TEST(MemberFetch, DoesNotAmplifyWithoutValidCookie) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "web-1", .host = 2}.alive(1, as_bytes("role=web")));
  node.advance(20s);
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  const ByteVector request = member_ids_message<MemberIWant>(SyncCookie{1}, {id_of("web-1", 0)});
  node.receive(request);
  const std::vector<SentMemberIds> responses = sent_member_ids<MemberIHave>(node);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_LE(responses[0].bytes, request.size());
  EXPECT_EQ(responses[0].cookie, cookie) << "a legitimate requester needs the cookie to retry";
}

TEST(MemberFetch, IsHandledByOwningShard) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 3);
  std::vector<MemberId> ids;
  std::set<std::uint64_t> missing;
  for (int i = 0; i < 30; ++i) {
    const std::string name = "member-" + std::to_string(i);
    ids.push_back(id_of(name, 1));
    if (i % 2 == 0) {
      node.receive_message(0,
                           Peer{.name = name, .host = static_cast<std::uint8_t>(i + 20)}.alive(1));
    } else {
      missing.insert(ids.back().name);
    }
  }
  node.advance(20s);
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(1, member_ids_message<MemberIHave>(SyncCookie{77}, ids));
  std::multiset<std::uint64_t> requested;
  for (const SentMemberIds& request : sent_member_ids<MemberIWant>(node)) {
    requested.insert(request.names.begin(), request.names.end());
  }
  EXPECT_EQ(requested, std::multiset<std::uint64_t>(missing.begin(), missing.end()));
  node.receive(2, member_ids_message<MemberIWant>(cookie, ids));
  EXPECT_EQ(node.take_messages(MessageType::alive).size(), 15u);
}

}  // namespace
}  // namespace starling::test
