// Tests replay protection for datagrams, and the set of Serf endpoints.
#include "core/state/freshness.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io/environment.h"
#include "tests/support/peer_messages.h"
#include "tests/support/timed_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

std::vector<SentPacket> ping_with(TimedNode& node, EnvelopeKind kind, std::int64_t age_s = 0) {
  node.receive(node.sealed(Ping{.sequence = SequenceNumber{1}, .node = "me"}, kind, age_s));
  return node.take_packets();
}

std::int64_t reported_offset(TimedNode& node, TraceKind kind) {
  for (const CapturedEvent& event : node.take_events()) {
    if (event.is(kind)) return static_cast<std::int64_t>(event.number());
  }
  return 0;
}

TEST(Freshness, PingFromThePastOrTheFutureGetsNoAckAndMovesNoClock) {
  for (const EnvelopeKind kind : {EnvelopeKind::timed, EnvelopeKind::contact}) {
    for (const std::int64_t sign : {1, -1}) {
      TimedNode node;
      ping_with(node, kind, sign * 31);
      EXPECT_EQ(reported_offset(node, TraceKind::stale_envelope), sign * 31);
      EXPECT_EQ(node.stats().counters.pings_answered, 0u);
      EXPECT_EQ(node.envelope_of(ping_with(node, kind, sign * 30).at(0).bytes).time,
                EnvelopeTime{1000});
      EXPECT_EQ(node.stats().counters.pings_answered, 1u);
    }
  }
}

TEST(Freshness, TimeRequestsAreRateLimited) {
  TimedNode node;
  std::size_t notices = 0;
  for (int i = 0; i < 100; ++i) notices += ping_with(node, EnvelopeKind::timed, 99).size();
  EXPECT_EQ(notices, 64u);
  EXPECT_EQ(node.stats().counters.stale_envelopes, 100u);
}

TEST(Freshness, TimeWithoutTheNodesNonceIsNeitherAdoptedNorAccepted) {
  TimedNode node;
  const TimeMessage recorded{.echo = {.sent_ns = 1'000'000'000'000, .ballot = no_ballot, .tag = 7},
                             .cluster_us = 500'000'000,
                             .has_peers = true,
                             .settled = true};
  node.receive(node.sealed(recorded, EnvelopeKind::timed, 500));
  node.advance(1s);
  EXPECT_TRUE(node.take_packets().empty());
  ping_with(node, EnvelopeKind::timed, 500);
  EXPECT_EQ(node.stats().counters.stale_envelopes, 1u);
}

TEST(Freshness, EnvelopeFollowsThePeerAtAnAddress) {
  using enum EnvelopeKind;
  TimedNode node;
  for (const EnvelopeKind kind : {timed, serf, contact, serf, timed})
    EXPECT_EQ(node.envelope_of(ping_with(node, kind).at(0).bytes).kind,
              kind == serf ? serf : timed);
}

TEST(Freshness, DepartedSerfMembersDoNotDowngradeAStarlingPeer) {
  TimedNode peer;
  EngineOptions options = peer.options();
  options.capacity.members_max = 8;
  LoneNode node(options);
  for (std::uint16_t port = 1; port <= 1'000; ++port) {
    const std::string name = std::to_string(port);
    const Peer serf{.name = name};
    Alive alive = serf.alive(1);
    alive.port = port;
    node.receive(peer.sealed(alive, EnvelopeKind::timed));
    node.receive(peer.sealed(dead(name, 1, name), EnvelopeKind::timed));
  }
  node.take_packets();
  node.receive(peer.sealed(Ping{.sequence = SequenceNumber{1}, .node = "me"}, EnvelopeKind::timed));
  EXPECT_EQ(peer.envelope_of(node.take_packets().at(0).bytes).kind, EnvelopeKind::timed);
  EXPECT_GT(node.stats().counters.members_evicted, 900u);
}

TEST(Freshness, DisabledSerfEnvelopeIsRejected) {
  TimedNode node(/*serf_envelope=*/false);
  EXPECT_TRUE(ping_with(node, EnvelopeKind::serf).empty());
  EXPECT_EQ(node.stats().counters.packets_dropped, 1u);
  EXPECT_EQ(node.envelope_of(ping_with(node, EnvelopeKind::contact).at(0).bytes).kind,
            EnvelopeKind::timed);
}

// Returns whether a parent and its child use the same nonce for their next ack.
bool fork_repeats_nonce(const Environment& environment) {
  TimedNode peer;
  EngineOptions options = peer.options();
  options.environment = environment;
  LoneNode node(options);
  const auto next_nonce = [&] {
    node.receive(
        peer.sealed(Ping{.sequence = SequenceNumber{1}, .node = "me"}, EnvelopeKind::serf));
    return to_vector(Bytes(node.take_packets().at(0).bytes).subspan(1, nonce_bytes));
  };
  next_nonce();  // leaves unused nonces in memory
  std::array<int, 2> ends;
  CHECK(::pipe(ends.data()) == 0);
  const pid_t child = ::fork();
  const ByteVector own = next_nonce();
  if (child == 0) ::_exit(::write(ends[1], own.data(), own.size()) < 0);
  ::close(ends[1]);
  ByteVector other(own.size());
  EXPECT_EQ(::read(ends[0], other.data(), other.size()), std::ssize(other));
  ::close(ends[0]);
  ::waitpid(child, nullptr, 0);
  return own == other;
}

TEST(Freshness, NoncesDifferAfterFork) {
  EXPECT_FALSE(fork_repeats_nonce(io::system_environment()));
  EXPECT_TRUE(fork_repeats_nonce({}));
}

TEST(SerfEndpoints, OverflowLosesNoEndpoint) {
  ByteVector memory(SerfEndpoints::footprint(1) + cache_line_bytes);
  Arena arena(memory);
  SerfEndpoints endpoints(arena, 1);
  const IpAddress address = IpAddress::v4(10, 0, 0, 1);
  for (std::uint16_t port = 0; port < 999; ++port) endpoints.add({address, port});
  for (std::uint16_t port = 0; port < 99; ++port) endpoints.remove({address, port});
  for (std::uint16_t port = 99; port < 999; ++port)
    EXPECT_TRUE(endpoints.contains({address, port}));
}

TEST(SerfEndpoints, LargeSetAddsAndRemovesBeyondItsFrontTable) {
  constexpr std::uint32_t count = 80'000;
  std::vector<std::byte> memory(SerfEndpoints::footprint(131'072) + cache_line_bytes);
  Arena arena(memory);
  SerfEndpoints set(arena, 131'072);
  const auto peer = [](std::uint32_t i) {
    return Endpoint{IpAddress::v4(10, 0, 0, static_cast<std::uint8_t>(i)),
                    static_cast<std::uint16_t>(i >> 8)};
  };
  for (std::uint32_t i = 0; i < count; ++i) set.add(peer(i));
  for (std::uint32_t i = 0; i < count; i += 2) set.remove(peer(i));
  for (std::uint32_t i = 0; i < count; ++i) ASSERT_EQ(set.contains(peer(i)), i % 2 == 1) << i;
}

TEST(SerfEndpoints, ReusedAddressOutlastsItsEarlierMember) {
  ByteVector memory(SerfEndpoints::footprint(1) + cache_line_bytes);
  Arena arena(memory);
  SerfEndpoints endpoints(arena, 1);
  const Endpoint at = Peer{}.endpoint();
  endpoints.add(at);
  for (const char* name : {"earlier", "later"}) endpoints.hold(at, hash_name(name));
  endpoints.release(at, hash_name("earlier"));
  EXPECT_TRUE(endpoints.contains(at));
  endpoints.release(at, hash_name("later"));
  EXPECT_FALSE(endpoints.contains(at));
}

}  // namespace
}  // namespace starling::test
