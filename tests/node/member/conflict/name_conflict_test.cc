#include "node/member/conflict/name_conflict.h"

#include <algorithm>

#include "tests/node/member/fixture.h"
#include "tests/node/member/member_event.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::member {
namespace {

using namespace std::chrono_literals;

const Endpoint own{IpAddress::v4(127, 0, 0, 1), 7946};

// Encodes a response that lists the member at `endpoint`.
std::string vote_for(const Endpoint& endpoint) {
  std::array<std::byte, 512> buffer;
  Writer out(buffer);
  encode(ConflictResponse{.known = true,
                          .address = endpoint.address.bytes(),
                          .port = endpoint.port,
                          .name = "x",
                          .tags = {}},
         {}, out);
  return std::string(as_text(out.written()));
}
const std::string unknown = "\x06\xc0";

TEST(VoteCount, WinsOnlyWithMajorityOfResponses) {
  const Endpoint other{IpAddress::v4(127, 0, 0, 2), 7946};
  struct Case {
    std::size_t is_local, theirs, nil;
    bool won;
  };
  for (const Case& c :
       {Case{0, 0, 0, false}, Case{1, 0, 0, true}, Case{0, 1, 0, false}, Case{1, 1, 0, false},
        Case{2, 1, 0, true}, Case{2, 0, 2, false}, Case{3, 1, 1, true}}) {
    VoteCount votes(own);
    for (std::size_t i = 0; i < c.is_local; ++i) EXPECT_TRUE(votes.add(vote_for(own)));
    for (std::size_t i = 0; i < c.theirs; ++i) EXPECT_TRUE(votes.add(vote_for(other)));
    for (std::size_t i = 0; i < c.nil; ++i) EXPECT_TRUE(votes.add(unknown));
    EXPECT_EQ(votes.responses(), c.is_local + c.theirs + c.nil);
    EXPECT_EQ(votes.matching(), c.is_local);
    EXPECT_EQ(votes.won(), c.won) << c.is_local << " of " << votes.responses();
  }
}

TEST(VoteCount, DifferentPortDoesNotMatch) {
  VoteCount votes(own);
  EXPECT_TRUE(votes.add(vote_for({own.address, 7947})));
  EXPECT_EQ(votes.matching(), 0u);
}

TEST(VoteCount, MalformedResponsesAreNotCounted) {
  VoteCount votes(own);
  EXPECT_EQ(votes.add("").error(), "Invalid conflict query response type: 0");
  EXPECT_EQ(votes.add("\x08x").error(), "Invalid conflict query response type: 8");
  EXPECT_TRUE(
      votes.add("\x06\x81").error().starts_with("Failed to decode conflict query response: "));
  EXPECT_EQ(votes.responses(), 0u);
}

TEST(VoteCount, Ipv4MappedAddressMatches) {
  VoteCount votes(own);
  EXPECT_TRUE(votes.add(vote_for({test::mapped_into_16(own.address), own.port})));
  EXPECT_EQ(votes.matching(), 1u);
}

TEST(ConflictResponse, EncodesKnownMemberOrNil) {
  MembersMirror members;
  EXPECT_EQ(encode_conflict_vote(members, "a"), unknown);
  members.apply(joined("a"));
  const std::string answer = encode_conflict_vote(members, "a");
  Scratch scratch;
  const auto member = decode_conflict_response(as_bytes(answer).subspan(1), scratch);
  ASSERT_TRUE(member);
  EXPECT_TRUE(member->known);
  EXPECT_EQ(member->name, "a");
  EXPECT_EQ(IpAddress(member->address), own.address);
  EXPECT_EQ(member->port, 7946);
  EXPECT_EQ(member->status, 1);
  EXPECT_EQ(member->tags.size(), 1u);
  VoteCount votes(own);
  EXPECT_TRUE(votes.add(answer));
  EXPECT_TRUE(votes.won());
}

// A resolver on a single engine. A vote on the local member's name gets no responses, because a
// member does not vote on its own name.
struct NameConflictFixture : MemberFixture {
  QueryManager& query_manager = member().queries();

  explicit NameConflictFixture(bool enabled = true)
      : MemberFixture("own", {}, {.resolve_name_conflicts = enabled}) {
    EXPECT_TRUE(run_until([&] { return mirror.size() == 1; }));
  }
  bool hosts(std::string_view name) override { return name.starts_with("hosted"); }
  void claim(std::string_view name) { member().route({now(), events::Conflict{.name = name}}); }
};

TEST(NameConflictResolver, MemberWithoutPeersLosesWithoutResponses) {
  NameConflictFixture f;
  f.claim("own");
  f.claim("own");  // ignored: one vote per name
  EXPECT_EQ(f.query_manager.open(), 1u);
  ASSERT_TRUE(f.run_until([&] { return !f.lost.empty(); }));
  EXPECT_EQ(f.lost, std::vector<std::string>{"own"});
  EXPECT_EQ(f.logged("serf: minority in name conflict resolution, quitting [0 / 0]"), 1U);
}

TEST(NameConflictResolver, VotesOnEachHostedMember) {
  NameConflictFixture f;
  f.claim("hosted1");
  EXPECT_EQ(f.query_manager.open(), 0u) << "the member is not in the mirror";
  f.mirror.apply(joined("hosted1"));
  f.mirror.apply(joined("hosted2"));

  f.claim("hosted1");
  f.claim("hosted2");
  f.claim("hosted1");
  EXPECT_EQ(f.query_manager.open(), 2u);
  ASSERT_TRUE(f.run_until([&] { return f.query_manager.open() == 0; }));
  EXPECT_EQ(f.logged("serf: majority in name conflict resolution [1 / 1]"), 2U);
  EXPECT_TRUE(f.lost.empty());
}

TEST(NameConflictResolver, ConcurrentVotesAreBounded) {
  NameConflictFixture f;
  for (std::size_t i = 0; i < 2 * NameConflictResolver::votes_max; ++i) {
    const std::string name = "hosted" + std::to_string(i);
    f.mirror.apply(joined(name));
    f.claim(name);
  }
  EXPECT_EQ(f.query_manager.open(), NameConflictResolver::votes_max);
}

TEST(NameConflictResolver, NoVoteForRemoteMembersOrWhenDisabled) {
  NameConflictFixture f;
  f.claim("other");
  EXPECT_EQ(f.query_manager.open(), 0u);
  NameConflictFixture off(false);
  off.claim("own");
  EXPECT_EQ(off.query_manager.open(), 0u);
}

TEST(NameConflictResolver, RespondsToVotesOnOtherMembers) {
  NameConflictFixture f;
  f.mirror.apply(joined("a"));
  std::vector<std::string> payloads;
  f.query_manager.send_query(
      {.name = "_serf_conflict", .payload = "a", .timeout = 1h},
      {.on_ack = {},
       .on_response = [&](std::string_view,
                          std::string_view payload) { payloads.emplace_back(payload); },
       .on_done = {}});
  ASSERT_TRUE(f.run_until([&] { return !payloads.empty(); }));
  EXPECT_FALSE(f.run_until([&] { return payloads.size() > 1; }, 100ms));
  EXPECT_EQ(payloads, std::vector<std::string>{encode_conflict_vote(f.mirror, "a")});
}

TEST(NameConflictResolver, OnlyTheNewcomerLosesIfPeersDoNotVote) {
  MemberFixture owner("x"), peer("peer"), newcomer("x");
  peer.member().queries().on_internal("_serf_conflict", [](const auto&, const auto&) {});
  ASSERT_EQ(peer.join(owner), "");
  owner.run_for(10s);
  newcomer.join(owner);
  owner.run_for(10s);
  EXPECT_GE(owner.logged("No responses in name conflict resolution"), 1U);
  EXPECT_TRUE(owner.lost.empty());
  EXPECT_FALSE(newcomer.lost.empty());
}

TEST(NameConflictResolver, NewcomerLosesAmongTwoNodes) {
  MemberFixture owner("x"), newcomer("x");
  owner.run_for(10s);
  newcomer.join(owner);
  EXPECT_TRUE(owner.run_until([&] { return !newcomer.lost.empty(); }));
}

TEST(NameConflictResolver, EstablishedMemberYieldsOnlyToAClaimantThatResponds) {
  MemberFixture owner("x"), peer("peer"), claimant("x");
  peer.member().queries().on_internal("_serf_conflict", [&](const auto&, const auto& respond) {
    respond.for_all_members(vote_for(claimant.endpoint()));
  });
  ASSERT_EQ(peer.join(owner), "");
  owner.run_for(10s);
  const auto claim_from = [&](const Endpoint& at) {
    owner.member().route({owner.now(), events::Conflict{.endpoint = at, .name = "x"}});
    owner.run_for(30s);
  };
  claim_from(owner.world.links().endpoint(sim::NodeId{9}));
  claim_from(peer.endpoint());
  EXPECT_EQ(owner.logged("Claimant does not respond"), 2U);
  EXPECT_TRUE(owner.lost.empty());
  claim_from(claimant.endpoint());
  EXPECT_EQ(owner.lost, std::vector<std::string>{"x"});
}

}  // namespace
}  // namespace starling::member
