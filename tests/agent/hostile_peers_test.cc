// One case for each input that has crashed Go's memberlist or Serf (protocol/memberlist section 21,
// protocol/serf sections 5 to 7). The engine must keep responding, count the input, and produce a
// log line that an operator sees. hostile_peers/log_test.cc checks that floods do not flood the
// log.
#include <functional>
#include <string>

#include <gtest/gtest.h>

#include "agent/base/member_names.h"
#include "core/event_gossip/event_fetch.h"
#include "core/serf/event_buffer.h"
#include "core/serf/want_list.h"
#include "node/member/log/trace_log.h"
#include "tests/agent/hostile_peers/messages.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sync_cookie.h"
#include "wire/aead.h"
#include "wire/envelope.h"
#include "wire/extension.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

// Encodes an event gossip extension message. `rest` holds the event ids or references.
template <class Body>
std::string extension(const Body& body, const std::string& rest = "",
                      SyncCookie cookie = SyncCookie{1}) {
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  encode(cookie, body, out);
  return std::string(as_text(out.written())) + rest;
}
std::string id_of_event(std::uint64_t id) {
  return u64(id).substr(1);
}

// ---- observing how the node handles a case ----

struct Reaction {
  std::uint64_t counted = 0;  // rejected packets, messages, streams and states
  std::vector<agent::TraceLine> lines;

  bool logged() const {
    return std::ranges::any_of(
        lines, [](const auto& line) { return line.level >= agent::LogLevel::warn; });
  }
};

std::uint64_t refused(LoneNode& node) {
  const Counters& c = node.stats().counters;
  return c.packets_dropped + c.messages_dropped + c.streams_failed + c.push_pulls_refused +
         c.query_answers_unmatched;
}

const ByteVector ping = from_hex("0082a44e6f6465a26d65a55365714e6f01");

bool acks_ping(LoneNode& node, const std::function<ByteVector(Bytes)>& encode_envelope) {
  node.take_packets();
  node.receive(encode_envelope(ping));
  return node.take_messages(MessageType::ack).size() == 1;
}

Reaction reaction_to(LoneNode& node, const std::function<void()>& attack) {
  node.take_events();
  const std::uint64_t before = refused(node);
  attack();
  Reaction reaction;
  for (const CapturedEvent& kept : node.take_events()) {
    if (!kept.is<events::Trace>()) continue;
    reaction.lines.push_back(agent::trace_line(*kept.as<events::Trace>(), "me"));
  }
  reaction.counted = refused(node) - before;
  return reaction;
}

// Simulates a peer that connects, sends `bytes` in small pieces, and closes.
void stream(LoneNode& node, std::string_view bytes) {
  static std::uint32_t last = 0;
  const StreamId id{stream_accepted_bit | ++last};
  const Endpoint remote{IpAddress::v4(127, 0, 0, 9), 40000};
  const auto event = [&](StreamEvent::Kind kind, Bytes part) {
    node.stream_event({.kind = kind, .stream = id, .peer = remote, .bytes = part});
  };
  event(StreamEvent::Kind::accepted, {});
  while (!bytes.empty()) {
    const std::size_t count = std::min<std::size_t>(bytes.size(), 7);
    event(StreamEvent::Kind::readable, as_bytes(bytes.substr(0, count)));
    bytes.remove_prefix(count);
  }
  event(StreamEvent::Kind::closed, {});
  event(StreamEvent::Kind::written, {});  // completes the response, if any
}

struct Case {
  std::string_view name;
  std::string bytes;
};

void expect_survived(LoneNode& node, const Case& one, const Reaction& reaction,
                     const std::function<ByteVector(Bytes)>& encode_envelope) {
  EXPECT_GE(reaction.counted, 1u) << one.name << " is not counted";
  EXPECT_TRUE(reaction.logged()) << one.name << " is not logged";
  EXPECT_TRUE(acks_ping(node, encode_envelope)) << one.name << " made the node unresponsive";
}

ByteVector plain(Bytes bytes) {
  return to_vector(bytes);
}

std::string many(std::size_t count, char byte) {
  return std::string(count, byte);
}

TEST(HostilePeers, MalformedDatagramsAreCountedAndLogged) {
  std::string deep = "\x07\x01\x00\x02\x55\x55"s;
  for (int i = 0; i < 30; ++i) {
    deep =
        "\x07\x01"s + static_cast<char>(deep.size() >> 8) + static_cast<char>(deep.size()) + deep;
  }
  const std::vector<Case> cases{
      {"an empty datagram", ""},
      {"a compound without a count", "\x07"},
      {"an empty part", "\x07\x01\x00\x00"s},
      {"128 parts without a table", "\x07\x80"},
      {"255 parts and a short table", "\x07\xff" + many(100, '\x00')},
      {"255 empty parts", "\x07\xff" + many(510, '\x00')},
      {"a part that is longer than the packet", "\x07\x01\xff\xff\x00"s},
      {"compounds in compounds", deep},
      {"nothing, compressed", compressed(lzw_of_nothing)},
      {"nothing instead of compressed bytes",
       message(MessageType::compress, map({{"Algo", u64(0)}, {"Buf", nil}}))},
      {"compressed bytes without an end", compressed("\x00\x03"s)},
      {"another compression",
       message(MessageType::compress, map({{"Algo", u64(1)}, {"Buf", text(lzw_of_nothing)}}))},
      {"a checksum of nothing", "\x0c"},
      {"a checksum without a message", "\x0c\x00\x00\x00\x00"s},
      {"a stream's message", push_pull(u64(1), u64(0))},
      {"an alive with an address of three bytes", alive(good_versions, "x", "\x7f\x00\x00"s)},
      {"an alive with a name of 300 bytes", alive(good_versions, many(300, 'n'))},
      {"an alive with metadata of 600 bytes", alive(good_versions, "x", address, many(600, 'm'))},
      {"an empty user message", "\x08"},
      {"an unknown user message", "\x08\x63"},
      {"a query with an empty filter", query("\x91\xa0")},
      {"a query with a filter that is a number", query("\x91\x05")},
      {"a query whose timeout overflows int64", query("\x90", u64(~0ULL))},
      {"a query of nothing", "\x08\x04"s},
      {"a relay of nothing", "\x08\x09"s},
      {"a relay without a message", serf(SerfType::relay, map({{"DestAddr", nil}}))},
      {"a key request outside a query", serf(SerfType::key_request, "")},
      {"a conflict response outside a query", serf(SerfType::conflict_response, "")},
      {"an array of four billion", "\x03\xdd\xff\xff\xff\xff"s},
      {"a map of four billion", "\x04\xdf\xff\xff\xff\xff"s},
      {"a text of four gigabytes", "\x04\x81\xa4Node\xdb\xff\xff\xff\xff"s},
      {"arrays in arrays", "\x04" + many(1000, '\x91')},
      {"an empty extension message", "\x54"},
      {"an extension message of unknown kind", "\x54" + many(12, '\x63')},
      {"an id and a half", extension(EventIHave{}, many(12, 'i'))},
      {"an IWANT with half an id", extension(EventIWant{}, many(4, 'i'))},
      {"one and a half known entries",
       extension(ComparisonMessage{.body = PullStep{.body = PageRequest{}}}, many(18, 'm'))},
      {"a comparison of an unknown set",
       extension(ComparisonMessage{.set = ComparisonMessage::Set{3}})},
  };
  for (const Case& one : cases) {
    LoneNode node = quiet_node();
    const Reaction reaction = reaction_to(node, [&] { node.receive(as_bytes(one.bytes)); });
    if (one.name == "a query with an empty filter") {
      // It matches no member. An invalid filter does not make the message malformed, so it is
      // forwarded.
      EXPECT_TRUE(acks_ping(node, plain));
      continue;
    }
    expect_survived(node, one, reaction, plain);
    EXPECT_EQ(node.stats().nodes, 1u) << one.name;
  }
}

// memberlist 0.2.2 panics on any version vector of one to five bytes.
TEST(HostilePeers, ShortVersionVectorsAreRejected) {
  for (std::size_t bytes = 0; bytes < 6; ++bytes) {
    LoneNode node = quiet_node();
    const Reaction one =
        reaction_to(node, [&] { node.receive(as_bytes(alive(text(many(bytes, '\x01'))))); });
    EXPECT_TRUE(one.logged()) << bytes;
    EXPECT_TRUE(acks_ping(node, plain));
    const Reaction two = reaction_to(
        node, [&] { stream(node, push_pull(u64(1), u64(0), state(text(many(bytes, '\x01'))))); });
    EXPECT_GE(two.counted, 1u) << bytes;
    EXPECT_TRUE(two.logged()) << bytes;
    EXPECT_TRUE(acks_ping(node, plain));
    EXPECT_EQ(node.stats().nodes, 1u);
  }
}

TEST(HostilePeers, MalformedStreamsAreCountedAndLogged) {
  const std::vector<Case> cases{
      {"an unknown message", "\x63"},
      {"a negative number of nodes", push_pull(i64(-1), u64(0))},
      {"two billion nodes", push_pull(u64(1ULL << 31), u64(0))},
      {"all the nodes there can be", push_pull(u64(~0ULL), u64(0))},
      {"a negative user state", push_pull(u64(0), i64(-1))},
      {"a user state of two gigabytes", push_pull(u64(0), u64(1ULL << 31))},
      {"a node that is a number", push_pull(u64(1), u64(0), "\x05")},
      {"a state that ends early", push_pull(u64(2), u64(0), state(good_versions))},
      {"a header that ends early", push_pull(u64(1), u64(0)).substr(0, 9)},
      {"nothing, compressed", compressed(lzw_of_nothing)},
      {"a user message of minus one byte",
       message(MessageType::user, map({{"UserMsgLen", i64(-1)}}))},
      {"a user message of two gigabytes",
       message(MessageType::user, map({{"UserMsgLen", u64(1ULL << 31)}}))},
      {"an encrypted frame without a key", "\x0a\x00\x00\x00\x40"s + many(64, 'x')},
      {"a label that ends early",
       "\xf4\x05"
       "ab"s},
      {"a label of no bytes", "\xf4\x00"s},
      {"a label that is not ours",
       "\xf4\x02"
       "ab"s +
           push_pull(u64(0), u64(0))},
      {"arrays in arrays", "\x06" + many(10'000, '\x91')},
      {"a text of four gigabytes", "\x06\x81\xdb\xff\xff\xff\xff"s + many(100'000, 'x')},
  };
  for (const Case& one : cases) {
    LoneNode node = quiet_node();
    const Reaction reaction = reaction_to(node, [&] { stream(node, one.bytes); });
    expect_survived(node, one, reaction, plain);
    EXPECT_EQ(node.stats().streams, 0u) << one.name << " leaks its session";
  }
}

// Entries with an unknown state number are skipped.
TEST(HostilePeers, UnknownMemberStatesAreSkipped) {
  LoneNode node = quiet_node();
  reaction_to(node, [&] {
    stream(node, push_pull(u64(2), u64(0),
                           state(good_versions, u64(4)) + state(good_versions, u64(255))));
  });
  EXPECT_TRUE(acks_ping(node, plain));
  EXPECT_EQ(node.stats().nodes, 1u);
  EXPECT_EQ(node.stats().streams, 0u);
}

// Malformed input that only a sender with the key can produce.
TEST(HostilePeers, MalformedEncryptedInputIsCountedAndLogged) {
  const AesKey key = *AesKey::from(to_vector("0123456789abcdef"));
  EngineOptions options = LoneNode::options_named("me");
  ASSERT_TRUE(options.keyring.add(key));
  Cipher cipher(options.keyring);
  const auto sealed = [&](Bytes inner, Bytes associated = {}) {
    ByteVector out(Cipher::sealed_size(1, inner.size()));
    EXPECT_EQ(cipher.seal(1, Nonce{}, associated, inner, out), out.size());
    return out;
  };
  const auto encode_envelope = [&](Bytes inner) { return sealed(inner); };
  // Version 0 uses padding. The version byte is not authenticated, so any padding can be forged.
  const auto padded = [&](char last) {
    ByteVector out = sealed(as_bytes(many(15, 'A') + last));
    out[0] = std::byte{0};
    return out;
  };
  const auto framed = [&](Bytes inner) {
    const FrameHeader header(static_cast<std::uint32_t>(Cipher::sealed_size(1, inner.size())), "");
    const ByteVector body = sealed(inner, header.associated());
    return std::string(as_text(header.bytes())) + std::string(as_text(body));
  };
  const auto text_of = [](const ByteVector& bytes) { return std::string(as_text(bytes)); };

  const std::vector<Case> datagrams{
      {"padding longer than the text", text_of(padded('\xff'))},
      {"padding of no bytes", text_of(padded('\x00'))},
      {"an encrypted nothing", text_of(sealed({}))},
      {"half a tag", text_of(sealed(ping)).substr(0, 30)},
      {"a version that is none", "\x02" + text_of(sealed(ping)).substr(1)},
      {"plaintext", text_of(ping)},
  };
  for (const Case& one : datagrams) {
    LoneNode node(options);
    const Reaction reaction = reaction_to(node, [&] { node.receive(as_bytes(one.bytes)); });
    expect_survived(node, one, reaction, encode_envelope);
  }
  const std::vector<Case> streams{
      {"an encrypted nothing", framed({})},
      {"an encrypted nothing, compressed", framed(as_bytes(compressed(lzw_of_nothing)))},
      {"a frame of four gigabytes", "\x0a\xff\xff\xff\xff" + many(1000, 'x')},
      {"a frame of no bytes", "\x0a\x00\x00\x00\x00"s},
      {"a frame that ends early", framed(ping).substr(0, 20)},
      {"another key's frame", "\x0a\x00\x00\x00\x40\x01"s + many(63, 'x')},
      {"plaintext", push_pull(u64(0), u64(0))},
  };
  for (const Case& one : streams) {
    LoneNode node(options);
    const Reaction reaction = reaction_to(node, [&] { stream(node, one.bytes); });
    expect_survived(node, one, reaction, encode_envelope);
    EXPECT_EQ(node.stats().streams, 0u) << one.name << " leaks its session";
  }
}

// An idle stream keeps its session for up to ten seconds, but is evicted to admit a new stream.
TEST(HostilePeers, IdleStreamsAreEvictedForNewStreams) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.streams_max = 16;
  LoneNode node(options);
  const std::uint32_t limit = node.options().capacity.streams_max;
  const Endpoint remote{IpAddress::v4(127, 0, 0, 9), 40000};
  const auto silent = [&](std::uint32_t number) {
    node.stream_event({.kind = StreamEvent::Kind::accepted,
                       .stream = StreamId{stream_accepted_bit | (1'000'000 + number)},
                       .peer = remote,
                       .bytes = {}});
  };
  for (std::uint32_t i = 0; i < limit; ++i) silent(i);
  EXPECT_EQ(node.stats().counters.streams_refused, 0u);
  silent(limit);
  EXPECT_EQ(node.stats().counters.streams_refused, 1u) << "no session is old enough to evict";
  node.advance(2s);
  const std::uint64_t served = node.stats().counters.push_pulls_served;
  for (int i = 0; i < 4; ++i) stream(node, push_pull(u64(0), u64(0)));
  EXPECT_EQ(node.stats().counters.push_pulls_served, served + 4);
  EXPECT_LE(node.stats().streams, limit);
  node.advance(8s + 1ms);
  EXPECT_EQ(node.stats().streams, 0u);
  for (std::uint32_t i = 0; i < limit; ++i) silent(100 + i);
  node.advance(2s);
  EXPECT_LT(node.stats().streams, limit)
      << "some idle sessions must be evicted even without new streams";
  const Reaction reaction = reaction_to(node, [&] {
    for (std::uint32_t i = 1; i <= 4; ++i) silent(limit + i);
  });
  EXPECT_EQ(node.stats().counters.streams_refused, 1u);
  EXPECT_TRUE(reaction.counted > 0 && reaction.logged());
}

// Announces events that do not exist: 160 ids per datagram, all distinct.
TEST(HostilePeers, ForgedEventIdsCauseBoundedRequests) {
  LoneNode node = quiet_node();
  constexpr std::uint64_t datagrams = 100;
  for (std::uint64_t datagram = 1; datagram <= datagrams; ++datagram) {
    std::string ids;
    for (std::uint64_t i = 0; i < 160; ++i) ids += id_of_event(1'000 * datagram + i);
    node.receive(as_bytes(extension(EventIHave{}, ids)));
  }
  node.advance(1s);
  const std::uint64_t requested = node.stats().counters.user_events_requested;
  EXPECT_GE(requested, 160u);
  // Each id is requested once immediately. Only those that fit in the want list are retried.
  constexpr std::uint64_t retries = WantList::events_max * (WantList::requests_max - 1);
  EXPECT_LE(requested, datagrams * 160 + retries);
  node.advance(10s);
  EXPECT_EQ(node.stats().counters.user_events_requested, requested) << "retries must stop";
  node.receive(as_bytes(extension(EventIHave{}, id_of_event(5))));
  EXPECT_EQ(node.stats().counters.user_events_requested, requested + 1)
      << "the want list must have space again";
  EXPECT_TRUE(acks_ping(node, plain));
}

// A sender without a valid cookie may have spoofed the source address.
TEST(HostilePeers, EventRequestsWithoutCookieAreNotAmplified) {
  LoneNode node = quiet_node();
  std::string ids;
  for (std::uint64_t time = 1; time <= 160; ++time) {
    const UserEvent event{.time = LamportTime{time}, .name = "deploy", .payload = ping};
    node.receive(user_datagram(event));
    ids += id_of_event(to_number(EventBuffer::id_of(event.time, {event.name, event.payload})));
  }
  const auto bytes_for = [&](const std::string& message) {
    node.take_packets();
    node.receive(as_bytes(message));
    std::size_t bytes = 0;
    for (const SentPacket& packet : node.take_packets()) bytes += packet.bytes.size();
    return bytes;
  };
  const std::string request = extension(EventIWant{}, ids);
  for (int i = 0; i < 100; ++i) EXPECT_LE(bytes_for(request), request.size());
  EXPECT_GT(bytes_for(request), 0u);
  for (const auto set : {ComparisonMessage::Set::events, ComparisonMessage::Set::heads}) {
    const auto forged = [&](auto body) {
      return extension(ComparisonMessage{.set = set, .body = body});
    };
    EXPECT_LE(bytes_for(forged(SetProbe{1})), forged(SetProbe{}).size());
    EXPECT_LE(bytes_for(forged(SetDiffers{})), forged(SetProbe{}).size());
    EXPECT_EQ(bytes_for(forged(SetRoot{{1}})), 0u);
    EXPECT_EQ(bytes_for(forged(PullStep{.body = SumsRequest{}})), 0u);
    EXPECT_EQ(bytes_for(forged(PullStep{.body = PageRequest{}})), 0u);
  }

  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  node.receive(as_bytes(extension(EventIWant{}, ids, cookie)));
  EXPECT_EQ(node.take_messages(MessageType::user).size(), 32u) << "the rest needs another request";

  node.advance(10s);
  EXPECT_TRUE(acks_ping(node, plain));
}

// Lamport times near the maximum must not wrap around.
TEST(HostilePeers, MaximumLamportTimesDoNotAdvanceClocks) {
  LoneNode node = quiet_node();
  for (const std::uint64_t time : {~0ULL, ~0ULL - 1}) {
    node.receive(as_bytes(serf(SerfType::join, map({{"LTime", u64(time)}, {"Node", text("x")}}))));
    node.receive(as_bytes(
        serf(SerfType::user_event,
             map({{"CC", yes}, {"LTime", u64(time)}, {"Name", text("e")}, {"Payload", nil}}))));
    node.receive(as_bytes(serf(SerfType::query, map({{"Addr", text(address)},
                                                     {"Filters", "\x90"},
                                                     {"Flags", u64(0)},
                                                     {"ID", u64(7)},
                                                     {"LTime", u64(time)},
                                                     {"Name", text("load")},
                                                     {"Payload", nil},
                                                     {"Port", u64(7946)},
                                                     {"RelayFactor", u64(255)},
                                                     {"SourceNode", text("x")},
                                                     {"Timeout", i64(INT64_MAX)}}))));
  }
  const Stats stats = node.stats();
  EXPECT_LT(stats.member_time, 10u) << "an implausible time must not advance the clock";
  EXPECT_LT(stats.event_time, 10u);
  EXPECT_LT(stats.query_time, 10u);
  node.advance(5s);
  for (const ByteVector& forwarded : node.take_messages(MessageType::user)) {
    EXPECT_EQ(as_text(forwarded).find("LTime\xcf\xff"), std::string_view::npos);
  }
  EXPECT_TRUE(acks_ping(node, plain));
}

TEST(HostilePeers, AccusationAboveTheIncarnationLimitIsRejected) {
  LoneNode node = quiet_node();
  const auto accuse = [&](MessageType type, std::uint32_t incarnation) {
    node.receive(as_bytes(message(
        type,
        map({{"From", text("x")}, {"Incarnation", u64(incarnation)}, {"Node", text("me")}}))));
  };
  accuse(MessageType::suspect, 0xffffffff);
  accuse(MessageType::dead, 0xffffffff);
  accuse(MessageType::suspect, 0xfffffffe);
  EXPECT_EQ(node.stats().incarnation, 1u);
  EXPECT_EQ(node.stats().counters.incarnations_rejected, 3u);
  accuse(MessageType::suspect, 0x80000000);
  EXPECT_EQ(node.stats().incarnation, 0x80000001u);
  EXPECT_TRUE(acks_ping(node, plain));
  node.advance(2s);
  EXPECT_TRUE(acks_ping(node, plain));
}

}  // namespace
}  // namespace starling::test
