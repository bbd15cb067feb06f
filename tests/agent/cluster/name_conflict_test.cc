#include "agent/cluster/name_conflict.h"

#include <algorithm>

#include "tests/agent/engine_fixture.h"
#include "tests/agent/member_event.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::agent {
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
struct NameConflictFixture : EngineFixture {
  Log log{LogLevel::debug, [](std::string_view) {}};
  MembersMirror mirror;
  QueryManager query_manager;
  std::vector<std::string> lost;
  std::unique_ptr<NameConflictResolver> vote;

  explicit NameConflictFixture(bool enabled = true)
      : EngineFixture("own"),
        query_manager(*engine, mirror, log, {.own_name = "own"}, [](SeenQuery) {}) {
    vote = std::make_unique<NameConflictResolver>(
        query_manager, mirror, log,
        NameConflictResolver::Options{
            .own_name = "own",
            .own = engine->transport().bound(),
            .enabled = enabled,
            .hosts = [](std::string_view name) { return name.starts_with("hosted"); }},
        [this](const std::string& name) { lost.push_back(name); });
    on_event = [this](const Event& event) {
      if (const auto* member = event.as<events::Member>()) mirror.apply(*member);
      dispatch_to(query_manager, event);
    };
    EXPECT_TRUE(run_until([&] { return mirror.size() == 1; }));
  }
  ~NameConflictFixture() { engine->stop(); }
  static events::Conflict conflict(std::string_view name) { return {.endpoint = {}, .name = name}; }
};

TEST(NameConflictResolver, LosesWithoutResponses) {
  NameConflictFixture f;
  f.vote->on_conflict(NameConflictFixture::conflict("own"));
  f.vote->on_conflict(NameConflictFixture::conflict("own"));  // ignored: one vote per name
  EXPECT_EQ(f.query_manager.open(), 1u);
  ASSERT_TRUE(f.run_until([&] { return !f.lost.empty(); }));
  EXPECT_EQ(f.lost, std::vector<std::string>{"own"});
  EXPECT_TRUE(std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
    return line.text.find("serf: minority in name conflict resolution, quitting [0 / 0]") !=
           std::string::npos;
  }));
}

TEST(NameConflictResolver, VotesOnEachHostedMember) {
  NameConflictFixture f;
  f.vote->on_conflict(NameConflictFixture::conflict("hosted1"));
  EXPECT_EQ(f.query_manager.open(), 0u) << "the member is not in the mirror";
  f.mirror.apply(joined("hosted1"));
  f.mirror.apply(joined("hosted2"));
  const auto majorities = [&] {
    return std::ranges::count_if(f.log.ring(), [](const LogLine& line) {
      return line.text.find("serf: majority in name conflict resolution [1 / 1]") !=
             std::string::npos;
    });
  };
  // The local member votes on the hosted members' names and has 1.6 seconds to do so. Retry if it
  // was delayed for longer.
  std::ptrdiff_t before = 0;
  for (int tries = 0; tries == 0 || (tries < 5 && !f.lost.empty()); ++tries) {
    f.lost.clear();
    before = majorities();
    f.vote->on_conflict(NameConflictFixture::conflict("hosted1"));
    f.vote->on_conflict(NameConflictFixture::conflict("hosted2"));
    f.vote->on_conflict(NameConflictFixture::conflict("hosted1"));
    EXPECT_EQ(f.query_manager.open(), 2u);
    ASSERT_TRUE(f.run_until([&] { return f.query_manager.open() == 0; }));
  }
  EXPECT_EQ(majorities() - before, 2);
  EXPECT_TRUE(f.lost.empty());
}

TEST(NameConflictResolver, ConcurrentVotesAreBounded) {
  NameConflictFixture f;
  for (std::size_t i = 0; i < 2 * NameConflictResolver::votes_max; ++i) {
    const std::string name = "hosted" + std::to_string(i);
    f.mirror.apply(joined(name));
    f.vote->on_conflict(NameConflictFixture::conflict(name));
  }
  EXPECT_EQ(f.query_manager.open(), NameConflictResolver::votes_max);
}

TEST(NameConflictResolver, NoVoteForRemoteMembersOrWhenDisabled) {
  NameConflictFixture f;
  f.vote->on_conflict(NameConflictFixture::conflict("other"));
  EXPECT_EQ(f.query_manager.open(), 0u);
  NameConflictFixture off(false);
  off.vote->on_conflict(NameConflictFixture::conflict("own"));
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

}  // namespace
}  // namespace starling::agent
