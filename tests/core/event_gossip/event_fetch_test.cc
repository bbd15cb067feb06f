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
// `older` is the checksum of the events before `from`.
ByteVector list(std::uint64_t from, std::uint64_t to, const std::vector<EventRef>& refs,
                std::uint32_t older = 0) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(SyncCookie{9},
         EventIdList{.from = LamportTime{from}, .to = LamportTime{to}, .older = older}, out);
  for (const EventRef& entry : refs) put_event_ref(entry, out);
  return to_vector(out.written());
}
std::uint32_t sum_of(std::uint64_t first, std::uint64_t last) {
  std::uint64_t sum = 0;
  for (std::uint64_t time = first; time <= last; ++time) sum += to_number(id_of(numbered(time)));
  return static_cast<std::uint32_t>(sum >> 32);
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

TEST(EventFetch, ListRepairsBothDirections) {
  LoneNode node = quiet_node();
  for (const std::uint64_t time : {3, 4, 5}) node.receive(user_datagram(numbered(time)));
  node.take_packets();
  // From time 4 on, the peer has only the events 4 and 6.
  node.receive(
      list(4, UINT64_MAX,
           {{.after = 2, .id = id_of(numbered(6))}, {.after = 0, .id = id_of(numbered(4))}}));
  const std::vector<SentPacket> packets = node.take_packets();
  std::size_t requested = 0, announced = 0, lists = 0;
  for (const SentPacket& packet : packets) {
    for (const ByteVector& bytes : packet.messages) {
      if (bytes[0] != std::byte{extension_message_type}) continue;
      const Sent one{packet.to, bytes};
      const ExtensionMessage message = one.message();
      if (std::holds_alternative<EventIWant>(message.body)) {
        ++requested;
        EXPECT_EQ(ids_in<EventIWant>(one), std::vector{id_of(numbered(6))});
      }
      if (std::holds_alternative<EventIHave>(message.body)) {
        ++announced;
        EXPECT_EQ(ids_in<EventIHave>(one), std::vector{id_of(numbered(5))});
      }
      if (const auto* older = std::get_if<EventIdList>(&message.body)) {
        ++lists;
        EXPECT_EQ(older->to, LamportTime{4});
        ASSERT_EQ(older->refs.size(), 1u);
        EXPECT_EQ(older->refs[0].id, id_of(numbered(3)));
      }
    }
  }
  EXPECT_EQ(requested, 1u);
  EXPECT_EQ(announced, 1u);
  EXPECT_EQ(lists, 0u) << "a short list must not trigger both ids and a list";
}

TEST(EventFetch, DoesNotRequestListedEventThatIsTooOld) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.serf.event_clock = LamportTime{100};
  options.serf.event_minimum = LamportTime{50};
  LoneNode node(options);
  node.receive(
      list(1, UINT64_MAX,
           {{.after = 59, .id = id_of(numbered(60))}, {.after = 9, .id = id_of(numbered(10))}}));
  const std::vector<Sent> requests = sent<EventIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(requests[0]), std::vector{id_of(numbered(60))});
}

// A node that joins with ignore_old must not fetch old events from peers that ping it before the
// join completes.
TEST(EventFetch, IgnoresListsUntilFirstPushPull) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  options.name = "other";
  options.advertise.address = IpAddress::v4(127, 0, 0, 2);
  LoneNode other(options);
  other.receive(user_datagram(numbered(5)));
  other.take_stream_ops();

  const ByteVector all =
      list(1, UINT64_MAX,
           {{.after = 11, .id = id_of(numbered(12))}, {.after = 4, .id = id_of(numbered(5))}});
  node.receive(user_datagram(numbered(6)));
  node.receive(all);
  node.receive(starling_probe());
  EXPECT_TRUE(sent<EventIWant>(node).empty());
  node.receive(starling_probe());
  EXPECT_TRUE(sent<EventIdList>(node).empty())
      << "a list would make the peer announce all old events";
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(8))}));
  EXPECT_EQ(sent<EventIWant>(node).size(), 1u) << "an event that is still gossiped is new";
  node.receive(user_datagram(numbered(8)));

  node.command({.what = commands::Join{.at = options.advertise, .ignore_old = true}});
  exchange(node, other);
  node.take_packets();
  node.receive(all);
  const std::vector<Sent> requests = sent<EventIWant>(node);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(requests[0]), std::vector{id_of(numbered(12))});
}

TEST(EventFetch, SendsListWhenPingChecksumDiffers) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.receive(user_datagram(numbered(2)));
  node.take_packets();
  node.receive(starling_probe());  // from a peer without events
  const std::vector<Sent> lists = sent<EventIdList>(node);
  ASSERT_EQ(lists.size(), 1u);
  const ExtensionMessage message = lists[0].message();
  const auto& refs = std::get<EventIdList>(message.body).refs;
  ASSERT_EQ(refs.size(), 2u);
  EXPECT_EQ(refs[0].id, id_of(numbered(2)));
  EXPECT_EQ(refs[1].id, id_of(numbered(1)));
}

// `starling trace` and `starling info` show this classification.
TEST(EventFetch, CountsEventsFoundByListAsRepaired) {
  LoneNode node = quiet_node();
  const auto repaired = [&](const UserEvent& event) {
    const std::uint64_t before = node.stats().counters.user_events_repaired;
    node.receive(user_datagram(event));
    return node.stats().counters.user_events_repaired - before;
  };
  EXPECT_EQ(repaired(numbered(1)), 0u) << "pushed by gossip";
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(2))}));
  EXPECT_EQ(repaired(numbered(2)), 0u) << "requested after a normal IHAVE";
  node.receive(list(1, UINT64_MAX, {{.after = 2, .id = id_of(numbered(3))}}));
  EXPECT_EQ(repaired(numbered(3)), 1u) << "found in a peer's list";
  EXPECT_EQ(repaired(numbered(3)), 0u) << "a duplicate is not counted";

  // A peer responds to a list by announcing the events that the list lacks.
  node.take_packets();
  node.receive(starling_probe());
  ASSERT_EQ(sent<EventIdList>(node).size(), 1u);
  const ByteVector lacking = extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(4))});
  node.receive(lacking);
  EXPECT_EQ(repaired(numbered(4)), 1u);
  node.advance(1s);
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(5))}));
  EXPECT_EQ(repaired(numbered(5)), 0u) << "a much later IHAVE is normal gossip";
}

// Two members may differ permanently if one joined later.
TEST(EventFetch, BacksOffWhenListsAreUnanswered) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  std::size_t lists = 0;
  for (int ping = 0; ping < 1'000; ++ping) {
    node.receive(starling_probe());
    lists += sent<EventIdList>(node).size();
  }
  EXPECT_GT(lists, 15u) << "lists must be retried, because datagrams can be lost";
  EXPECT_LT(lists, 30u);
  // A new event bypasses the backoff, because a peer may have missed it.
  node.receive(user_datagram(numbered(2)));
  node.take_packets();
  node.receive(starling_probe());
  EXPECT_EQ(sent<EventIdList>(node).size(), 1u);
}

// In a busy cluster, checksums nearly always differ because of events in flight. That alone must
// not trigger a comparison of older events.
TEST(EventFetch, ListsOlderEventsOnlyIfTheirChecksumDiffers) {
  LoneNode node = quiet_node();
  std::vector<EventRef> refs;
  for (std::uint16_t time = 1; time <= 200; ++time) {
    node.receive(user_datagram(numbered(time)));
    if (time > 136) refs.push_back({static_cast<std::uint16_t>(time - 137), id_of(numbered(time))});
  }
  refs.pop_back();  // the peer has not received the newest event yet
  node.take_packets();
  node.receive(list(137, UINT64_MAX, refs, sum_of(1, 136)));
  EXPECT_TRUE(sent<EventIdList>(node).empty());
  node.receive(list(137, UINT64_MAX, refs, sum_of(1, 135)));
  const std::vector<Sent> older = sent<EventIdList>(node);
  ASSERT_EQ(older.size(), 1u);
  const ExtensionMessage message = older[0].message();
  EXPECT_EQ(std::get<EventIdList>(message.body).to, LamportTime{137});
  EXPECT_EQ(std::get<EventIdList>(message.body).refs.size(), 64u);
}

TEST(EventFetch, LimitsResponseToForgedList) {
  LoneNode node = quiet_node();
  for (std::uint64_t time = 1; time <= 500; ++time) node.receive(user_datagram(numbered(time)));
  node.advance(1s);
  for (const std::uint64_t from : {0, 400}) {
    node.take_packets();
    const ByteVector forged = list(from, UINT64_MAX, {}, 1);
    node.receive(forged);
    std::size_t bytes = 0;
    for (const SentPacket& packet : node.take_packets()) bytes += packet.bytes.size();
    EXPECT_GT(bytes, 0u);
    EXPECT_LE(bytes, 20 * forged.size());
  }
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
  EXPECT_EQ(sent<EventIdList>(node).size(), 1u);
}

TEST(EventFetch, RequestsAndServesShortIds) {
  LoneNode node = quiet_node();
  const EventId id = id_of(numbered(1));
  node.receive(extension(SyncCookie{9}, EventIHave{}, {short_id(id)}));
  node.receive(list(1, UINT64_MAX, {{.after = 0, .id = id}}));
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
