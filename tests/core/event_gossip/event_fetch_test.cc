// Fetching user events between starling peers (wire/extension.h).
#include "core/event_gossip/event_fetch.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "tests/support/stream_helpers.h"
#include "tests/support/sync_cookie.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

UserEvent numbered(std::uint64_t time, Bytes payload = {}) {
  return {.time = LamportTime{time}, .name = "deploy", .payload = payload};
}
EventId id_of(const UserEvent& event) {
  return EventBuffer::id_of(event.time, {event.name, event.payload});
}

template <class Message>
ByteVector extension(SyncCookie cookie, const Message& message,
                     const std::vector<EventId>& ids = {}) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(cookie, message, out);
  for (const EventId id : ids) out.u64(to_number(id));
  return to_vector(out.written());
}

// An extension message that a node has sent.
struct Sent {
  Endpoint to;
  ByteVector bytes;
  ExtensionMessage message() const { return decode_extension(Bytes(bytes).subspan(1)).value(); }
};
template <class Kind, class SomeNode>
std::vector<Sent> sent(SomeNode& node) {
  std::vector<Sent> found;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message[0] != std::byte{extension_message_type}) continue;
      Sent one{packet.to, message};
      if (std::holds_alternative<Kind>(one.message().body)) found.push_back(std::move(one));
    }
  }
  return found;
}
template <class Kind>
std::vector<EventId> ids_in(const Sent& sent) {
  const ExtensionMessage message = sent.message();
  const EventIds ids = std::get<Kind>(message.body).ids;
  std::vector<EventId> all;
  for (std::size_t i = 0; i < ids.size(); ++i) all.push_back(ids[i]);
  return all;
}

const Endpoint other_sender{IpAddress::v4(127, 0, 0, 10), 7946};

// Returns a ping with a digest summary, as a starling peer at default_sender would send it.
ByteVector starling_probe() {
  DigestSummaryBuffer digest_summary;
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(Ping{.sequence = SequenceNumber{5},
              .node = {},
              .source = {default_sender.address.bytes(), default_sender.port, "prober"},
              .digest_summary = write_digest_summary({}, digest_summary)},
         out);
  return to_vector(out.written());
}

TEST(EventFetch, RequestsMissingEvent) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  const EventId missing = id_of(numbered(2));
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(1)), missing}));
  const std::vector<Sent> requests = sent<EventIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(requests[0].to, default_sender);
  EXPECT_EQ(requests[0].message().cookie, SyncCookie{77})
      << "the announcer's cookie must be echoed";
  EXPECT_EQ(ids_in<EventIWant>(requests[0]), std::vector{missing});
}

TEST(EventFetch, RetriesWithLatestAnnouncerUpToLimit) {
  LoneNode node = quiet_node();
  node.receive(extension(SyncCookie{77}, EventIHave{}, {EventId{5}}));
  node.receive(extension(SyncCookie{78}, EventIHave{}, {EventId{5}}), other_sender);
  EXPECT_EQ(sent<EventIWant>(node).size(), 1u) << "only one request may be in flight";
  node.advance(50ms);
  const std::vector<Sent> again = sent<EventIWant>(node);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].to, other_sender);
  EXPECT_EQ(again[0].message().cookie, SyncCookie{78});
  node.advance(10s);
  EXPECT_EQ(sent<EventIWant>(node).size(), WantList::requests_max - 2);
}

TEST(EventFetch, StopsRequestingWhenEventArrives) {
  LoneNode node = quiet_node();
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(1))}));
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  node.advance(10s);
  EXPECT_TRUE(sent<EventIWant>(node).empty());
}

TEST(EventFetch, ServesEventToRequesterWithValidCookie) {
  LoneNode node = quiet_node();
  const std::string payload(300, 'x');
  const UserEvent event = numbered(1, as_bytes(payload));
  node.receive(user_datagram(event));
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(extension(cookie, EventIWant{}, {EventId{5}, id_of(event)}));
  const std::vector<ByteVector> responses = node.take_messages(MessageType::user);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0], user_datagram(event)) << "the event must be forwarded unchanged";
}

TEST(EventFetch, ServesSerfEventAboveThePacketSize) {
  LoneNode node = quiet_node();
  const std::string payload(1'250, 'x');
  const UserEvent event = numbered(1, as_bytes(payload));
  node.receive(user_datagram(event));
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(extension(cookie, EventIWant{}, {id_of(event)}));
  EXPECT_EQ(node.take_messages(MessageType::user).size(), 1u);
}

// The response to a forged request must not be larger than the request.
TEST(EventFetch, DoesNotAmplifyWithoutValidCookie) {
  LoneNode node = quiet_node();
  const std::string payload(300, 'x');
  const UserEvent event = numbered(1, as_bytes(payload));
  node.receive(user_datagram(event));
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  const ByteVector request = extension(SyncCookie{1}, EventIWant{}, {EventId{5}, id_of(event)});
  node.receive(request);
  const std::vector<Sent> responses = sent<EventIHave>(node);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_LE(responses[0].bytes.size(), request.size());
  EXPECT_EQ(responses[0].message().cookie, cookie)
      << "a legitimate requester needs the cookie to retry";
  EXPECT_EQ(ids_in<EventIHave>(responses[0]), std::vector{id_of(event)});
}

// Starts a comparison at `one`, and passes datagrams until it ends. Returns their total size.
std::size_t compare_events(LoneNode& one, LoneNode& other,
                           const Endpoint& other_source = default_sender) {
  one.take_packets();
  other.take_packets();
  one.receive(starling_probe());
  std::size_t bytes = 0;
  const auto pass = [&](LoneNode& from, LoneNode& to, const Endpoint& source) {
    const std::vector<Sent> all = sent<ComparisonMessage>(from);
    for (const Sent& message : all) {
      bytes += message.bytes.size();
      to.receive(message.bytes, source);
    }
    return all.size();
  };
  for (int trips = 0; trips < 200; ++trips) {
    if (pass(one, other, default_sender) == 0 || pass(other, one, other_source) == 0) return bytes;
  }
  ADD_FAILURE() << "the comparison does not end";
  return bytes;
}
void give_events(LoneNode& node, std::uint64_t first, std::uint64_t last, Bytes payload = {}) {
  for (std::uint64_t time = first; time <= last; ++time)
    node.receive(user_datagram(numbered(time, payload)));
}
std::uint64_t repaired_at(LoneNode& node) {
  return node.stats().counters.user_events_repaired;
}

TEST(EventComparison, RepairsBothDirections) {
  for (const std::size_t bytes : {0, 400, 1'050}) {
    for (const std::uint64_t last : {150, 300}) {
      LoneNode node = quiet_node(), other = quiet_node();
      const ByteVector payload(bytes);
      give_events(node, 1, 100, payload);
      give_events(other, 91, last, payload);
      compare_events(node, other);
      EXPECT_EQ(repaired_at(node), last - 100) << bytes;
      EXPECT_EQ(repaired_at(other), 90u) << bytes;
      EXPECT_EQ(node.stats().counters.user_events_duplicate, 0u);
    }
  }
}

TEST(EventComparison, RequestsAnEventThatExceedsAPage) {
  LoneNode node = quiet_node(), other = quiet_node();
  const ByteVector payload(1'250);
  give_events(node, 1, 1, payload);
  compare_events(node, other);
  other.advance(60ms);
  EXPECT_EQ(ids_in<EventIWant>(sent<EventIWant>(other).at(0)),
            std::vector{id_of(numbered(1, payload))});
}

TEST(EventComparison, SlowPeerCannotKeepThePull) {
  LoneNode node = quiet_node(), other = quiet_node();
  const SyncCookie cookie = cookie_of(node);
  const auto lie = [&](auto body) {
    node.receive(extension(SyncCookie{1}, ComparisonMessage{.echoed_cookie = cookie, .body = body}),
                 Endpoint{default_sender.address, 1});
  };
  for (int step = 0; step < 7; ++step) {
    lie(SetRoot{{1}, true});
    node.advance(400ms);
    const auto request =
        std::get<ComparisonMessage>(sent<ComparisonMessage>(node).at(0).message().body);
    lie(PullStep{std::get<PullStep>(request.body).id, PageResponse{.next = 1}});
  }
  give_events(other, 1, 1);
  compare_events(other, node);
  EXPECT_EQ(repaired_at(node), 1u);
}

TEST(EventComparison, ManyInvitationsDoNotDisplaceAnotherAddress) {
  LoneNode node = quiet_node();
  const auto invite = [&](const Endpoint& from) {
    node.receive(extension(SyncCookie{1}, ComparisonMessage{.body = SetProbe{1}}), from);
    const SyncCookie cookie = sent<ComparisonMessage>(node).back().message().cookie;
    node.receive(extension(SyncCookie{1},
                           ComparisonMessage{.echoed_cookie = cookie, .body = SetRoot{{1}, true}}),
                 from);
  };
  const Endpoint honest{IpAddress::v4(10, 0, 0, 1), 1};
  int turns = 0;
  for (int round = 0; round < 40; ++round) {
    invite({default_sender.address, 1});
    invite(honest);
    for (std::uint16_t port = 2; port < 20; ++port) invite({default_sender.address, port});
    node.advance(10s);
    turns += std::ranges::count(node.take_packets(), honest, &SentPacket::to) > 0;
  }
  EXPECT_GT(turns, 10);
}

TEST(EventComparison, ScansAreRateLimited) {
  LoneNode node = quiet_node();
  give_events(node, 1, 500);
  const ByteVector request = extension(
      SyncCookie{1}, ComparisonMessage{.echoed_cookie = cookie_of(node), .body = PullStep{}});
  for (int i = 0; i < 4'000; ++i) node.receive(request);
  EXPECT_GT(node.stats().counters.syncs_refused, 700u);
}

TEST(EventComparison, RepairsManyEventsOfOneTime) {
  LoneNode node = quiet_node(), other = quiet_node();
  for (int i = 0; i < 400; ++i)
    give_events(i % 2 ? node : other, 1, 1, as_bytes(std::to_string(i)));
  compare_events(node, other);
  EXPECT_EQ(repaired_at(node), 200u);
  EXPECT_EQ(repaired_at(other), 200u);
}

TEST(EventComparison, PeerMayRespondFromAnotherAddress) {
  LoneNode node = quiet_node(), other = quiet_node();
  give_events(node, 1, 1);
  give_events(other, 2, 2);
  compare_events(node, other, other_sender);
  EXPECT_EQ(repaired_at(node) + repaired_at(other), 2u);
}

TEST(EventComparison, CoversOnlyTimesThatBothRetain) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.serf.event_clock = LamportTime{100};
  options.serf.event_minimum = LamportTime{50};
  LoneNode node(options), other = quiet_node();
  give_events(other, 1, 60);
  compare_events(other, node);
  EXPECT_EQ(repaired_at(node), 11u);
  EXPECT_EQ(node.stats().counters.user_events_old, 0u);
  EXPECT_LT(compare_events(node, other), 200u) << "a permanent difference needs no pull";
}

// A node that joins with ignore_old must not fetch old events from peers that ping it before the
// join completes.
TEST(EventFetch, ComparesNothingUntilFirstPushPull) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  options.name = "other";
  options.advertise.address = IpAddress::v4(127, 0, 0, 2);
  LoneNode other(options);
  other.receive(user_datagram(numbered(5)));
  other.take_stream_ops();

  give_events(node, 6, 6);
  EXPECT_EQ(compare_events(node, other), 0u);
  LoneNode established = quiet_node();
  give_events(established, 5, 5);
  give_events(established, 12, 12);
  compare_events(established, node);
  EXPECT_EQ(repaired_at(node), 0u);
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(8))}));
  EXPECT_EQ(sent<EventIWant>(node).size(), 1u) << "an event that is still gossiped is new";
  node.receive(user_datagram(numbered(8)));

  node.command({.what = commands::Join{.at = options.advertise, .ignore_old = true}});
  exchange(node, other);
  compare_events(established, node);
  EXPECT_EQ(repaired_at(node), 1u);
}

// Two members may differ permanently if one joined later.
TEST(EventFetch, BacksOffWhenProbesAreUnanswered) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  std::size_t probes = 0;
  for (int ping = 0; ping < 1'000; ++ping) {
    node.receive(starling_probe());
    probes += sent<ComparisonMessage>(node).size();
  }
  EXPECT_GT(probes, 15u) << "probes must be retried, because datagrams can be lost";
  EXPECT_LT(probes, 30u);
  // A new event bypasses the backoff, because a peer may have missed it.
  node.receive(user_datagram(numbered(2)));
  node.take_packets();
  node.receive(starling_probe());
  EXPECT_EQ(sent<ComparisonMessage>(node).size(), 1u);
}

// In a busy cluster, checksums nearly always differ because of events in flight. That alone must
// not trigger a comparison of older events.
TEST(EventComparison, EventInFlightCostsOnePage) {
  LoneNode node = quiet_node(), other = quiet_node();
  give_events(node, 1, 700);
  give_events(other, 1, 699);
  EXPECT_LT(compare_events(node, other), 700u);
  EXPECT_EQ(repaired_at(other), 1u);
}

TEST(EventComparison, SilentPeerCostsBoundedWorkAndBlocksNoOther) {
  LoneNode node = quiet_node(), other = quiet_node();
  const ByteVector root = extension(
      SyncCookie{1}, ComparisonMessage{.echoed_cookie = cookie_of(node), .body = SetRoot{{1}}});
  node.receive(root);
  node.advance(1min);
  EXPECT_LT(sent<ComparisonMessage>(node).size(), 30u);
  node.receive(root);
  node.advance(600ms);
  give_events(other, 1, 1);
  compare_events(other, node);
  EXPECT_EQ(repaired_at(node), 1u);
}

TEST(EventFetch, OtherShardsForwardToShardZero) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 3);
  node.receive(0, user_datagram(numbered(1)));
  node.take_packets();
  node.receive(2, extension(SyncCookie{7}, EventIHave{}, {id_of(numbered(1)), EventId{5}}));
  const std::vector<Sent> requests = sent<EventIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(requests[0]), std::vector{EventId{5}});
  node.receive(1, starling_probe());
  EXPECT_EQ(sent<ComparisonMessage>(node).size(), 1u);
}

TEST(EventFetch, RequestsAndServesShortIds) {
  LoneNode node = quiet_node();
  const EventId id = id_of(numbered(1));
  node.receive(extension(SyncCookie{9}, EventIHave{}, {short_id(id)}));
  node.receive(extension(SyncCookie{9}, EventIHave{}, {id}));
  const std::vector<Sent> requests = sent<EventIWant>(node);
  ASSERT_EQ(requests.size(), 1u) << "the full id refers to the same event";
  EXPECT_EQ(requests[0].bytes.size(), extension_header_bytes + short_id_bytes);
  node.receive(user_datagram(numbered(1)));
  node.advance(10s);
  EXPECT_TRUE(sent<EventIWant>(node).empty());

  node.receive(requests[0].bytes);
  EXPECT_EQ(sent<EventIHave>(node).at(0).bytes.size(), requests[0].bytes.size()) << "no cookie";
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(extension(cookie, EventIWant{}, {short_id(id)}));
  EXPECT_EQ(node.take_messages(MessageType::user),
            std::vector<ByteVector>{user_datagram(numbered(1))});
}

}  // namespace
}  // namespace starling::test
