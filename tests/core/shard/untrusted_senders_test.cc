// Tests how much traffic an untrusted sender can make a node send. See the table in
// docs/concepts/security.md.
#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/message_json.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sync_cookie.h"
#include "wire/compound.h"
#include "wire/digest_summary.h"
#include "wire/sync.h"
#include "wire/sync_records.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

const Endpoint untrusted{IpAddress::v4(203, 0, 113, 5), 53};

template <class Message>
ByteVector bytes_of(const Message& message) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(message, out);
  return to_vector(out.written());
}

// Returns a query whose replies go to the untrusted address.
ByteVector query(std::uint32_t id, std::uint8_t relays) {
  std::array<std::byte, 512> buffer;
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(Query{.time = LamportTime{1},
               .id = id,
               .address = untrusted.address.bytes(),
               .port = 53,
               .source_node = "x",
               .filters = {},
               .flags = Query::flag_ack,
               .relay_factor = relays,
               .timeout_ns = 1'000'000'000,
               .name = "q",
               .payload = {}},
         out, SignedStyle::unsigned_form);
  return to_vector(out.written());
}

struct Traffic {
  std::size_t bytes = 0, packets = 0;
};

// A node with 500 peers that have long tags. Its broadcast queue is full, and its periodic tasks
// are disabled.
class UntrustedSenders : public testing::Test {
 protected:
  static EngineOptions options() {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = 501;
    options.capacity.event_ring_bytes = 64 << 20;
    options.swim.push_pull_interval = Duration::zero();
    options.swim.probe_interval = Duration::zero();
    options.swim.gossip_interval = Duration::zero();
    return options;
  }
  UntrustedSenders() : node_(options()) {
    for (std::uint32_t i = 0; i < 500; ++i) {
      const std::string name = "member-" + std::to_string(i);
      const std::string meta = std::string(400, 'm') + std::to_string(i);
      const Peer peer{.name = name,
                      .address = IpAddress::v4(10, 1, static_cast<std::uint8_t>(i >> 8),
                                               static_cast<std::uint8_t>(i))};
      node_.receive_message(peer.alive(1, as_bytes(meta)));
    }
    node_.take_packets();
  }
  // Returns the traffic that `datagram` immediately causes, to any destination.
  Traffic sent_for(const ByteVector& datagram, const Endpoint& from = untrusted) {
    node_.take_packets();
    node_.receive(datagram, from);
    Traffic traffic;
    for (const SentPacket& packet : node_.take_packets()) {
      traffic.bytes += packet.bytes.size();
      ++traffic.packets;
    }
    return traffic;
  }

  LoneNode node_;
};

// Returns requests whose responses are many times their size.
std::vector<ByteVector> amplifying_requests(SyncCookie cookie) {
  std::vector<ByteVector> all;
  const auto add = [&](const auto& message) {
    std::array<std::byte, 2048> buffer;
    Writer out(buffer);
    encode(SyncMessage{cookie, 7, message}, out);
    all.push_back(to_vector(out.written()));
  };
  add(SumsRequest{});
  add(SumsRequest{.depth = SumsRequest::depth_max});
  add(PageRequest{});
  add(PageRequest{{.first = UINT64_MAX, .last = 0}});
  add(PullInvitation{});
  return all;
}

TEST_F(UntrustedSenders, DigestRequestsRequireCookie) {
  for (const ByteVector& request : amplifying_requests(SyncCookie{})) {
    EXPECT_EQ(sent_for(request).packets, 0u);
  }
  EXPECT_EQ(node_.stats().counters.syncs_refused, 5u);
  // A cookie is valid only from the address to which it was sent.
  const SyncCookie cookie = cookie_of(node_, untrusted);
  const Endpoint victim{IpAddress::v4(203, 0, 113, 6), 53};
  EXPECT_NE(cookie_of(node_, victim), cookie);
  for (const ByteVector& request : amplifying_requests(cookie)) {
    EXPECT_GT(sent_for(request).packets, 0u);
    EXPECT_EQ(sent_for(request, victim).packets, 0u);
  }
}

// Responses need no cookie, so each must match a pending request. This node has sent no request.
TEST_F(UntrustedSenders, UnsolicitedResponsesAreIgnored) {
  for (const std::uint32_t exchange : {0u, 1u}) {
    std::array<std::byte, 256> buffer;
    Writer out(buffer);
    encode(SyncMessage{.id = exchange, .body = PageResponse{}}, out);
    SyncRecordWriter records(out);
    ASSERT_TRUE(records.add({.name = "member-7", .endpoint = untrusted}));
    ASSERT_TRUE(records.add({.name = "member-8", .endpoint = untrusted}));
    EXPECT_EQ(sent_for(to_vector(out.written())).packets, 0u) << exchange;
  }
  EXPECT_EQ(node_.stats().counters.sync_rows_in, 0u);
}

TEST_F(UntrustedSenders, CookieIsSameForIpv4MappedAddress) {
  std::array<std::byte, 16> mapped{};
  mapped[10] = mapped[11] = std::byte{0xff};
  std::ranges::copy(untrusted.address.bytes(), mapped.begin() + 12);
  EXPECT_EQ(cookie_of(node_, {IpAddress(mapped), 7946}), cookie_of(node_, untrusted));
}

TEST_F(UntrustedSenders, AckSizeIsBoundedByPingSize) {
  const ByteVector shortest =
      bytes_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}});
  const Traffic traffic = sent_for(shortest);
  EXPECT_EQ(traffic.packets, 1u);
  EXPECT_LE(traffic.bytes, 20 * shortest.size() + 200);
  // A ping with a digest summary whose event checksum differs.
  DigestSummaryBuffer buffer;
  const ByteVector digest_summary = bytes_of(
      Ping{.sequence = SequenceNumber{1},
           .node = {},
           .source = {},
           .digest_summary = write_digest_summary({.root = 1, .count = 1, .events = 1}, buffer)});
  EXPECT_LE(sent_for(digest_summary).bytes, 20 * digest_summary.size() + 200);
  // A known member's ping still gets a full packet of updates.
  const Peer member{.name = "member-7"};
  const ByteVector usual = bytes_of(Ping{.sequence = SequenceNumber{1},
                                         .node = "me",
                                         .source = {member.address.bytes(), 7946, "member-7"}});
  EXPECT_GT(sent_for(usual).bytes, 900u);
}

TEST_F(UntrustedSenders, ManyPingsInOneDatagramGetAtMostTwoAcks) {
  std::array<std::byte, 1400> buffer;
  CompoundBuilder builder(buffer);
  const std::array<std::byte, 2> ping{std::byte{0}, std::byte{0x80}};  // a ping without fields
  while (builder.add(ping)) {
  }
  ASSERT_GT(builder.parts(), 100u);
  const ByteVector packed = deflate(builder.finish());
  ASSERT_LT(packed.size(), 120u);
  EXPECT_LE(sent_for(packed).packets, 2u);
  // A ping that is long only after decompression.
  const std::string name(1'000, 'x');
  const ByteVector padded =
      deflate(bytes_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {{}, 0, name}}));
  EXPECT_LE(sent_for(padded).bytes, 2 * 20 * padded.size() + 200);
}

// Each query would be gossiped to hundreds of members, and each relay would be forwarded.
TEST_F(UntrustedSenders, CompressedQueriesAndRelaysAreLimitedPerDatagram) {
  const auto packed = [](const auto& message) {
    std::array<std::byte, 20'000> buffer;
    CompoundBuilder builder(buffer);
    std::uint32_t number = 100;
    while (builder.add(message(number))) ++number;
    EXPECT_GT(builder.parts(), 50u);
    return deflate(builder.finish());
  };
  const auto queries = [&] { return node_.stats().counters.queries_seen; };
  const std::uint64_t before = queries();
  const ByteVector many = packed([](std::uint32_t number) { return query(number, 0); });
  sent_for(many);
  EXPECT_LE(queries() - before, 8 + many.size() / 16);
  const auto relay = [](std::uint32_t number) {
    std::array<std::byte, 512> buffer;
    Writer out(buffer);
    out.u8(static_cast<std::uint8_t>(MessageType::user));
    encode_relay_header(
        {.address = untrusted.address.bytes(), .port = 53, .zone = {}, .node = "x", .inner = {}},
        out, SignedStyle::unsigned_form);
    out.put(query(number, 0));
    return to_vector(out.written());
  };
  EXPECT_EQ(sent_for(relay(1)).packets, 1u);
  EXPECT_LE(sent_for(packed(relay)).packets, 2u);
}

TEST_F(UntrustedSenders, IndirectPingAmplificationIsBounded) {
  const ByteVector ping = bytes_of(IndirectPing{.sequence = SequenceNumber{1},
                                                .target = untrusted.address.bytes(),
                                                .port = 53,
                                                .node = {},
                                                .nack = true,
                                                .source = {}});
  const Traffic traffic = sent_for(ping);
  EXPECT_EQ(traffic.packets, 1u);
  EXPECT_LE(traffic.bytes, 20 * ping.size() + 200);
  node_.advance(1s);
  const std::vector<SentPacket> nacks = node_.take_packets();
  ASSERT_EQ(nacks.size(), 1u);
  EXPECT_LE(nacks[0].bytes.size(), 20 * ping.size() + 200);
}

TEST_F(UntrustedSenders, QueryAckIsRelayedRelayFactorTimes) {
  EXPECT_EQ(sent_for(query(1, 0)).packets, 1u);
  EXPECT_EQ(sent_for(query(2, 3)).packets, 4u);
  EXPECT_EQ(sent_for(query(3, 255)).packets, 256u);
}

// Dead messages and refutations are urgent: they go immediately to one gossip fan-out and to the
// ring successors.
TEST_F(UntrustedSenders, UrgentUpdateIsForwardedToFewPeers) {
  const std::size_t first = sent_for(bytes_of(dead("me", 1, "x"))).packets;
  EXPECT_GT(first, 0u);
  EXPECT_LE(first, 6u);
  // The next urgent update waits for its round.
  EXPECT_EQ(sent_for(bytes_of(dead("member-2", 1, "x"))).packets, 0u);
}

// Acks, accusations, updates and events get no reply. They only cause gossip, which goes to members
// at the normal rate.
TEST_F(UntrustedSenders, OneWayMessagesGetNoReply) {
  const std::vector<ByteVector> unanswered{
      bytes_of(Ack{.sequence = SequenceNumber{1}, .payload = {}}),
      bytes_of(Nack{.sequence = SequenceNumber{1}}),
      bytes_of(Peer{.name = "new", .address = untrusted.address}.alive(1)),
      bytes_of(suspect("me", 1, "x")),
      bytes_of(suspect("member-1", 1, "x")),
      user_datagram(UserEvent{.time = LamportTime{1}, .name = "e", .payload = {}}),
      user_datagram(JoinIntent{.time = LamportTime{1}, .node = "member-3"}),
      user_datagram(LeaveIntent{.time = LamportTime{1}, .node = "member-3"}),
      user_datagram(QueryResponse{.time = LamportTime{1}, .id = 1, .from = "x", .payload = {}}),
  };
  for (const ByteVector& datagram : unanswered) {
    EXPECT_EQ(sent_for(datagram).packets, 0u) << static_cast<int>(datagram[0]);
  }
}

}  // namespace
}  // namespace starling::test
