// What members of our kind tell each other about user events (wire/extension.h).
#include "core/exchange/event_fetch.h"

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
// `older`: what those before `from` add up to.
ByteVector list(std::uint64_t from, std::uint64_t to, const std::vector<EventRef>& marks,
                std::uint32_t older = 0) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(SyncCookie{9},
         EventIdList{.from = LamportTime{from}, .to = LamportTime{to}, .older = older}, out);
  for (const EventRef& mark : marks) put_mark(mark, out);
  return to_vector(out.written());
}
std::uint32_t sum_of(std::uint64_t first, std::uint64_t last) {
  std::uint64_t sum = 0;
  for (std::uint64_t time = first; time <= last; ++time) sum += to_number(id_of(numbered(time)));
  return static_cast<std::uint32_t>(sum >> 32);
}

// The rumours that a node has sent since the last call.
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

// What a member probes with, at the place that datagrams come from here.
ByteVector probe_in_kind() {
  DigestSummaryBuffer digest_summary;
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(Ping{.sequence = SequenceNumber{5},
              .node = {},
              .source = {usual_sender.address.bytes(), usual_sender.port, "somebody"},
              .digest_summary = write_digest_summary({}, digest_summary)},
         out);
  return to_vector(out.written());
}

TEST(EventIds, AreAskedForWhenTheEventIsMissing) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  const EventId missing = id_of(numbered(2));
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(1)), missing}));
  const std::vector<Sent> questions = sent<EventIWant>(node);
  ASSERT_EQ(questions.size(), 1u);
  EXPECT_EQ(questions[0].to, usual_sender);
  EXPECT_EQ(questions[0].message().cookie, SyncCookie{77}) << "shown to the one who gave it";
  EXPECT_EQ(ids_in<EventIWant>(questions[0]), std::vector{missing});
}

TEST(EventIds, AreAskedForAgainOfTheOneWhoSaidThemLastAndNotForEver) {
  LoneNode node = quiet_node();
  node.receive(extension(SyncCookie{77}, EventIHave{}, {EventId{5}}));
  node.receive(extension(SyncCookie{78}, EventIHave{}, {EventId{5}}), other_sender);
  EXPECT_EQ(sent<EventIWant>(node).size(), 1u) << "one question at a time";
  node.advance(50ms);
  const std::vector<Sent> again = sent<EventIWant>(node);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].to, other_sender);
  EXPECT_EQ(again[0].message().cookie, SyncCookie{78});
  node.advance(10s);
  EXPECT_EQ(sent<EventIWant>(node).size(), WantList::asks_max - 2);
}

TEST(EventIds, AreForgottenWhenTheEventComes) {
  LoneNode node = quiet_node();
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(1))}));
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  node.advance(10s);
  EXPECT_TRUE(sent<EventIWant>(node).empty());
}

TEST(EventIds, BringTheEventToWhoShowsTheCookie) {
  LoneNode node = quiet_node();
  const std::string payload(300, 'x');
  const UserEvent event = numbered(1, as_bytes(payload));
  node.receive(user_datagram(event));
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(extension(cookie, EventIWant{}, {EventId{5}, id_of(event)}));
  const std::vector<ByteVector> answers = node.take_messages(MessageType::user);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0], user_datagram(event)) << "as it came, byte for byte";
}

// A forged question must not draw more than it is long.
TEST(EventIds, BringNothingLongerToWhoShowsNoCookie) {
  LoneNode node = quiet_node();
  const std::string payload(300, 'x');
  const UserEvent event = numbered(1, as_bytes(payload));
  node.receive(user_datagram(event));
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  const ByteVector question = extension(SyncCookie{1}, EventIWant{}, {EventId{5}, id_of(event)});
  node.receive(question);
  const std::vector<Sent> answers = sent<EventIHave>(node);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_LE(answers[0].bytes.size(), question.size());
  EXPECT_EQ(answers[0].message().cookie, cookie) << "so that an honest one can ask again";
  EXPECT_EQ(ids_in<EventIHave>(answers[0]), std::vector{id_of(event)});
}

TEST(EventIds, InAListAreMadeUpForBothWays) {
  LoneNode node = quiet_node();
  for (const std::uint64_t time : {3, 4, 5}) node.receive(user_datagram(numbered(time)));
  node.take_packets();
  // The other has 4, 6 and nothing else from 4 on.
  node.receive(
      list(4, UINT64_MAX,
           {{.after = 2, .id = id_of(numbered(6))}, {.after = 0, .id = id_of(numbered(4))}}));
  const std::vector<SentPacket> packets = node.take_packets();
  std::size_t asked = 0, told = 0, lists = 0;
  for (const SentPacket& packet : packets) {
    for (const ByteVector& bytes : packet.messages) {
      if (bytes[0] != std::byte{extension_message_type}) continue;
      const Sent one{packet.to, bytes};
      const ExtensionMessage message = one.message();
      if (std::holds_alternative<EventIWant>(message.body)) {
        ++asked;
        EXPECT_EQ(ids_in<EventIWant>(one), std::vector{id_of(numbered(6))});
      }
      if (std::holds_alternative<EventIHave>(message.body)) {
        ++told;
        EXPECT_EQ(ids_in<EventIHave>(one), std::vector{id_of(numbered(5))});
      }
      if (const auto* older = std::get_if<EventIdList>(&message.body)) {
        ++lists;
        EXPECT_EQ(older->to, LamportTime{4});
        ASSERT_EQ(older->marks.size(), 1u);
        EXPECT_EQ(older->marks[0].id, id_of(numbered(3)));
      }
    }
  }
  EXPECT_EQ(asked, 1u);
  EXPECT_EQ(told, 1u);
  EXPECT_EQ(lists, 0u) << "so short a list earns no more at once";
}

TEST(EventIds, OfAListAreNotAskedForWhenTheEventWouldBeRefused) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.serf.event_clock = LamportTime{100};
  options.serf.event_minimum = LamportTime{50};
  LoneNode node(options);
  node.receive(
      list(1, UINT64_MAX,
           {{.after = 59, .id = id_of(numbered(60))}, {.after = 9, .id = id_of(numbered(10))}}));
  const std::vector<Sent> questions = sent<EventIWant>(node);
  ASSERT_EQ(questions.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(questions[0]), std::vector{id_of(numbered(60))});
}

// Whoever joins without the past must not get it from those that ping it before the join is
// through.
TEST(EventIds, OfAListAreNotAskedForBeforeAPushPullHasToldWhatIsOld) {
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
  node.receive(probe_in_kind());
  EXPECT_TRUE(sent<EventIWant>(node).empty());
  node.receive(probe_in_kind());
  EXPECT_TRUE(sent<EventIdList>(node).empty()) << "it would be told of everything that it lacks";
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(8))}));
  EXPECT_EQ(sent<EventIWant>(node).size(), 1u) << "what is talked about is new";
  node.receive(user_datagram(numbered(8)));

  node.command({.what = commands::Join{.at = options.advertise, .ignore_old = true}});
  exchange(node, other);
  node.take_packets();
  node.receive(all);
  const std::vector<Sent> questions = sent<EventIWant>(node);
  ASSERT_EQ(questions.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(questions[0]), std::vector{id_of(numbered(12))});
}

TEST(EventIds, AreSentAsAListWhenAPingShowsOtherEvents) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.receive(user_datagram(numbered(2)));
  node.take_packets();
  node.receive(probe_in_kind());  // of somebody without events
  const std::vector<Sent> lists = sent<EventIdList>(node);
  ASSERT_EQ(lists.size(), 1u);
  const ExtensionMessage message = lists[0].message();
  const auto& marks = std::get<EventIdList>(message.body).marks;
  ASSERT_EQ(marks.size(), 2u);
  EXPECT_EQ(marks[0].id, id_of(numbered(2)));
  EXPECT_EQ(marks[1].id, id_of(numbered(1)));
}

// What `starling trace` and `starling info` say of them.
TEST(EventIds, OfAListBringEventsThatCountAsRepaired) {
  LoneNode node = quiet_node();
  const auto repaired = [&](const UserEvent& event) {
    const std::uint64_t before = node.stats().counters.user_events_repaired;
    node.receive(user_datagram(event));
    return node.stats().counters.user_events_repaired - before;
  };
  EXPECT_EQ(repaired(numbered(1)), 0u) << "told";
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(2))}));
  EXPECT_EQ(repaired(numbered(2)), 0u) << "asked for, by the rule";
  node.receive(list(1, UINT64_MAX, {{.after = 2, .id = id_of(numbered(3))}}));
  EXPECT_EQ(repaired(numbered(3)), 1u) << "in the list of somebody else";
  EXPECT_EQ(repaired(numbered(3)), 0u) << "once";

  // Who has got our list says next what it lacks.
  node.take_packets();
  node.receive(probe_in_kind());
  ASSERT_EQ(sent<EventIdList>(node).size(), 1u);
  const ByteVector lacking = extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(4))});
  node.receive(lacking);
  EXPECT_EQ(repaired(numbered(4)), 1u);
  node.advance(1s);
  node.receive(extension(SyncCookie{77}, EventIHave{}, {id_of(numbered(5))}));
  EXPECT_EQ(repaired(numbered(5)), 0u) << "much later it is news";
}

// Two members may differ for good, because one of them joined later.
TEST(EventIds, AreListedEverMoreRarelyWhenNobodyAnswers) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(numbered(1)));
  node.take_packets();
  std::size_t lists = 0;
  for (int ping = 0; ping < 1'000; ++ping) {
    node.receive(probe_in_kind());
    lists += sent<EventIdList>(node).size();
  }
  EXPECT_GT(lists, 15u) << "a datagram may be lost";
  EXPECT_LT(lists, 30u);
  // News is another matter: somebody may have missed it.
  node.receive(user_datagram(numbered(2)));
  node.take_packets();
  node.receive(probe_in_kind());
  EXPECT_EQ(sent<EventIdList>(node).size(), 1u);
}

// On a busy cluster checksums nearly always differ, because something is under way. Nobody looks
// further back for that.
TEST(EventIds, AreComparedFurtherBackWhereTheOlderDiffer) {
  LoneNode node = quiet_node();
  std::vector<EventRef> marks;
  for (std::uint16_t time = 1; time <= 200; ++time) {
    node.receive(user_datagram(numbered(time)));
    if (time > 136)
      marks.push_back({static_cast<std::uint16_t>(time - 137), id_of(numbered(time))});
  }
  marks.pop_back();  // it has not come yet
  node.take_packets();
  node.receive(list(137, UINT64_MAX, marks, sum_of(1, 136)));
  EXPECT_TRUE(sent<EventIdList>(node).empty());
  node.receive(list(137, UINT64_MAX, marks, sum_of(1, 135)));
  const std::vector<Sent> older = sent<EventIdList>(node);
  ASSERT_EQ(older.size(), 1u);
  const ExtensionMessage message = older[0].message();
  EXPECT_EQ(std::get<EventIdList>(message.body).to, LamportTime{137});
  EXPECT_EQ(std::get<EventIdList>(message.body).marks.size(), 64u);
}

TEST(EventIds, OfAForgedListEarnNoFlood) {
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

TEST(EventIds, LeadToTheFrontShardFromEveryOther) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 3);
  node.receive(0, user_datagram(numbered(1)));
  node.take_packets();
  node.receive(2, extension(SyncCookie{7}, EventIHave{}, {id_of(numbered(1)), EventId{5}}));
  const std::vector<Sent> questions = sent<EventIWant>(node);
  ASSERT_EQ(questions.size(), 1u);
  EXPECT_EQ(ids_in<EventIWant>(questions[0]), std::vector{EventId{5}});
  node.receive(1, probe_in_kind());
  EXPECT_EQ(sent<EventIdList>(node).size(), 1u);
}

TEST(EventIds, ThatAreShortAreAskedForAndAnsweredAsSuch) {
  LoneNode node = quiet_node();
  const EventId id = id_of(numbered(1));
  node.receive(extension(SyncCookie{9}, EventIHave{}, {short_id(id)}));
  node.receive(list(1, UINT64_MAX, {{.after = 0, .id = id}}));
  const std::vector<Sent> questions = sent<EventIWant>(node);
  ASSERT_EQ(questions.size(), 1u) << "the whole id names the same";
  EXPECT_EQ(questions[0].bytes.size(), extension_header_bytes + short_id_bytes);
  node.receive(user_datagram(numbered(1)));
  node.advance(10s);
  EXPECT_TRUE(sent<EventIWant>(node).empty());

  node.receive(questions[0].bytes);
  EXPECT_EQ(sent<EventIHave>(node).at(0).bytes.size(), questions[0].bytes.size()) << "no cookie";
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(extension(cookie, EventIWant{}, {short_id(id)}));
  EXPECT_EQ(node.take_messages(MessageType::user),
            std::vector<ByteVector>{user_datagram(numbered(1))});
}

}  // namespace
}  // namespace starling::test
