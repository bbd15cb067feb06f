#include "node/member/query/query_manager.h"

#include <algorithm>

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

using namespace std::chrono_literals;

// A QueryManager on a real engine with one hosted member. Queries for handlers are stored in
// `seen`.
struct QueryManagerFixture : MemberFixture {
  QueryManager* query_manager = &member().queries();

  explicit QueryManagerFixture(std::uint8_t protocol = 5)
      : MemberFixture("own", [&](EngineOptions& options) {
          options.versions.delegate_current = protocol;
          options.capacity.hosted_max = 4;
          HostedMember& two = options.hosted.emplace_back();
          two.name = "two";
          two.advertise = options.advertise;
          two.meta = *metadata_of({{"role", "db"}}, protocol);
        }) {
    EXPECT_TRUE(run_until([&] { return mirror.size() == 2; }));
  }

  struct Outcome {
    std::string error;
    std::vector<std::string> acks, responses;
    bool done = false;
  };
  // The timeout defaults to an hour, so that only an early end completes the query.
  std::shared_ptr<Outcome> ask(QueryParams params) {
    auto outcome = std::make_shared<Outcome>();
    if (params.timeout == Duration::zero()) params.timeout = 1h;
    QueryCallbacks callbacks{
        .on_ack = [outcome](std::string_view from) { outcome->acks.emplace_back(from); },
        .on_response =
            [outcome](std::string_view from, std::string_view payload) {
              outcome->responses.push_back(std::string(from) + "=" + std::string(payload));
            },
        .on_done = [outcome] { outcome->done = true; }};
    query_manager->send_query(std::move(params), std::move(callbacks),
                              [outcome](const std::string& error) { outcome->error = error; });
    return outcome;
  }
  // Simulates a member event from the engine.
  void set_status(std::string_view name, MemberStatus status) {
    events::Member event;
    event.change = status == MemberStatus::alive ? MemberEventKind::join : MemberEventKind::failed;
    event.status = status;
    event.name = name;
    member().route({.what = event});
  }
  std::string respond(std::uint64_t number, std::string payload) {
    std::optional<std::string> result;
    query_manager->respond(number, std::move(payload),
                           [&](const std::string& error) { result = error; });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return result.value_or("no response");
  }
};

TEST(QueryManager, DeliversAcksResponsesAndCompletion) {
  QueryManagerFixture f;
  const auto outcome = f.ask({.name = "load", .payload = "now", .want_acks = true});
  ASSERT_TRUE(f.run_until([&] { return !f.seen.empty(); }));
  EXPECT_EQ(f.seen[0].name, "load");
  EXPECT_EQ(f.seen[0].payload, "now");
  EXPECT_EQ(f.respond(f.seen[0].number, "0.3"), "");
  EXPECT_EQ(f.respond(f.seen[0].number, "0.3"),
            "failed to respond to key query: response already sent");
  ASSERT_TRUE(f.run_until([&] { return outcome->done; }));
  EXPECT_EQ(outcome->error, "");
  std::ranges::sort(outcome->acks);
  EXPECT_EQ(outcome->acks, (std::vector<std::string>{"own", "two"}));
  EXPECT_EQ(outcome->responses, std::vector<std::string>{"own=0.3"});
  EXPECT_EQ(f.query_manager->open(), 0u);
  EXPECT_EQ(f.respond(f.seen[0].number + 1, ""),
            "failed to respond to key query: response is past the deadline");
}

TEST(QueryManager, QueryEndsEarlyWhenAllMembersResponded) {
  QueryManagerFixture f;
  const auto ping = f.ask({.name = "_serf_ping", .want_acks = true});
  EXPECT_TRUE(f.run_until([&] { return ping->done; }));
  EXPECT_EQ(ping->acks.size(), 2u);

  for (const std::vector<std::string>& nodes : {std::vector<std::string>{}, {"own"}}) {
    const auto load = f.ask({.name = "load", .nodes = nodes, .want_acks = true});
    f.seen.clear();
    ASSERT_TRUE(f.run_until([&] { return !f.seen.empty(); }));
    EXPECT_FALSE(load->done) << "a handler can still respond";
    EXPECT_EQ(f.respond(f.seen[0].number, "0.3"), "");
    EXPECT_TRUE(f.run_until([&] { return load->done; }));
    EXPECT_EQ(load->acks.size(), nodes.empty() ? 2u : 1u);
    EXPECT_EQ(load->responses, std::vector<std::string>{"own=0.3"});
  }
}

TEST(QueryManager, QueryWithUnknownRespondersRunsUntilTimeout) {
  QueryManagerFixture f;
  f.query_manager->on_internal("_serf_x",
                               [](const SeenQuery&, const QueryManager::Responder& respond) {
                                 respond.for_all_members("x");
                               });
  const Instant start = f.now();
  const auto by_tags =
      f.ask({.name = "_serf_x", .tags = {{"role", ""}}, .timeout = 300ms, .want_acks = true});
  const auto unknown =
      f.ask({.name = "_serf_x", .nodes = {"own", "unknown"}, .timeout = 300ms, .want_acks = true});
  ASSERT_TRUE(f.run_until([&] { return by_tags->done && unknown->done; }));
  EXPECT_GE(f.now() - start, 300ms);
}

// A signed query to named members always has a tag filter.
TEST(QueryManager, QueryWithATagFilterEndsOnceItsNamedMembersHaveReplied) {
  QueryManagerFixture f;
  const Instant start = f.now();
  const auto ping = f.ask({.name = "_serf_ping",
                           .nodes = {"own"},
                           .tags = {{"role", ""}},
                           .timeout = 1s,
                           .want_acks = true});
  ASSERT_TRUE(f.run_until([&] { return ping->done; }));
  EXPECT_EQ(ping->acks.size(), 1u);
  EXPECT_LT(f.now() - start, 1s);
}

TEST(QueryManager, MemberThatFailsDuringQueryIsNotAwaited) {
  QueryManagerFixture f;
  f.set_status("silent", MemberStatus::alive);
  EXPECT_EQ(f.mirror.living(), 3u);
  const auto ping = f.ask({.name = "_serf_ping", .want_acks = true});
  ASSERT_TRUE(f.run_until([&] { return ping->acks.size() == 2; }));
  EXPECT_FALSE(ping->done);
  f.set_status("silent", MemberStatus::failed);
  EXPECT_EQ(f.mirror.living(), 2u);
  EXPECT_TRUE(f.run_until([&] { return ping->done; }));
}

// A leaving member stays hosted until its leave has propagated.
TEST(QueryManager, LeftHostedMemberDoesNotReduceAwaitedCount) {
  QueryManagerFixture f;
  f.set_status("slow", MemberStatus::alive);
  f.set_status("two", MemberStatus::left);
  const auto load = f.ask({.name = "load"});
  ASSERT_TRUE(f.run_until([&] { return !f.seen.empty(); }));
  EXPECT_EQ(f.respond(f.seen[0].number, "0.3"), "");
  EXPECT_FALSE(f.run_until([&] { return load->done; }, 1s)) << "slow can still respond";
  f.set_status("slow", MemberStatus::failed);
  EXPECT_TRUE(f.run_until([&] { return load->done; }));
}

TEST(QueryManager, EvaluatesTagFiltersForEachHostedMember) {
  QueryManagerFixture f;
  const auto db = f.ask({.name = "one", .tags = {{"role", "d"}}, .want_acks = true});
  const auto none = f.ask({.name = "two", .tags = {{"role", "web"}}, .want_acks = true});
  const auto all = f.ask({.name = "three", .tags = {{"role", ""}}, .want_acks = true});
  const auto broken = f.ask({.name = "four", .tags = {{"role", "("}}, .want_acks = true});
  const auto last = f.ask({.name = "five", .tags = {{"role", ""}}, .want_acks = true});
  ASSERT_TRUE(f.run_until([&] { return last->acks.size() == 2; }))
      << "queries are evaluated in order";
  EXPECT_EQ(db->acks, std::vector<std::string>{"two"});
  EXPECT_TRUE(none->acks.empty());
  EXPECT_EQ(all->acks.size(), 2u);
  EXPECT_TRUE(broken->acks.empty());
  EXPECT_EQ(f.logged("failed to filter query regex (()"), 1U);
  // Handlers receive only the queries that match the local member.
  ASSERT_EQ(f.seen.size(), 2u);
  EXPECT_EQ(f.seen[0].name, "three");
  EXPECT_EQ(f.seen[1].name, "five");
}

TEST(QueryManager, TagFilterAboveTheStepLimitIsReported) {
  const std::string value(450, 'x');
  MemberFixture f("own", [&](EngineOptions& options) {
    options.meta = *metadata_of({{"role", value}}, 5);
  });
  ASSERT_TRUE(f.run_until([&] { return f.mirror.size() == 1; }));
  f.member().queries().send_query({.name = "load", .tags = {{"role", value}}}, {}, {});
  EXPECT_TRUE(f.run_until([&] { return f.logged("too many steps") == 1; }));
  EXPECT_TRUE(f.seen.empty());
}

TEST(QueryManager, RejectionErrorsMatchSerf) {
  QueryManagerFixture f;
  const auto large = f.ask({.name = "load", .payload = std::string(1000, 'x')});
  ASSERT_TRUE(f.run_until([&] { return !large->error.empty(); }));
  EXPECT_EQ(large->error, "query exceeds limit of 1024 bytes");
  EXPECT_EQ(f.ask({.name = "load", .payload = std::string(100'000, 'x')})->error,
            "query exceeds limit of 1024 bytes");
  EXPECT_EQ(f.ask({.name = "load", .nodes = {std::string(100'000, 'x')}})->error,
            "query exceeds limit of 1024 bytes");
  EXPECT_EQ(f.query_manager->open(), 0u);
  EXPECT_FALSE(large->done);
  EXPECT_EQ(f.respond(1, std::string(5000, 'x')),
            "failed to respond to key query: response exceeds limit of 1024 bytes");
  EXPECT_EQ(QueryManagerFixture(3).ask({.name = "load"})->error, "Feature not supported");
}

TEST(QueryManager, InternalQueriesGoToRegisteredResponder) {
  QueryManagerFixture f;
  std::vector<std::string> internal;
  f.query_manager->on_internal("_serf_list-keys",
                               [&](const SeenQuery& query, const QueryManager::Responder& respond) {
                                 internal.push_back(query.name);
                                 respond("keys");
                               });
  const auto keys = f.ask({.name = "_serf_list-keys"});
  const auto ping = f.ask({.name = "_serf_ping", .want_acks = true});
  const auto unknown = f.ask({.name = "_serf_what", .timeout = 300ms});
  ASSERT_TRUE(f.run_until([&] { return !keys->responses.empty() && ping->done && unknown->done; }));
  EXPECT_EQ(internal, std::vector<std::string>{"_serf_list-keys"});
  EXPECT_EQ(keys->responses, std::vector<std::string>{"own=keys"});
  EXPECT_EQ(ping->acks.size(), 2u);
  EXPECT_TRUE(f.seen.empty());
  EXPECT_EQ(f.logged("Unhandled internal query 'what'"), 1U);
}

TEST(QueryManager, RespondsForEveryHostedMember) {
  QueryManagerFixture f;
  f.query_manager->on_internal("_serf_list-keys",
                               [&](const SeenQuery&, const QueryManager::Responder& respond) {
                                 respond.for_all_members("keys");
                               });
  const auto keys = f.ask({.name = "_serf_list-keys"});
  ASSERT_TRUE(f.run_until([&] { return keys->done; }));
  std::ranges::sort(keys->responses);
  EXPECT_EQ(keys->responses, (std::vector<std::string>{"own=keys", "two=keys"}));
}

TEST(QueryManager, ForgottenQueryInvokesNoCallbacks) {
  QueryManagerFixture f;
  bool called = false;
  const QueryTicket ticket =
      f.query_manager->send_query({.name = "load", .timeout = 50ms, .want_acks = true},
                                  {.on_ack = [&](std::string_view) { called = true; },
                                   .on_response = {},
                                   .on_done = [&] { called = true; }});
  f.query_manager->forget(ticket);
  const auto later = f.ask({.name = "later", .timeout = 300ms});
  ASSERT_TRUE(f.run_until([&] { return later->done; }));
  EXPECT_FALSE(called);
}

TEST(QueryManager, ResponderFitsMatchesEngineSizeLimit) {
  QueryManagerFixture f;
  std::optional<QueryManager::Responder> kept;
  f.query_manager->on_internal(
      "_serf_x", [&](const SeenQuery&, const QueryManager::Responder& respond) { kept = respond; });
  const auto asked = f.ask({.name = "_serf_x"});
  ASSERT_TRUE(f.run_until([&] { return kept.has_value(); }));
  EXPECT_TRUE(kept->fits(900));
  EXPECT_FALSE(kept->fits(1024));
  EXPECT_FALSE(kept->fits(1u << 30));
  std::size_t max_bytes = 900;
  while (kept->fits(max_bytes + 1)) ++max_bytes;
  std::optional<std::string> result;
  (*kept)(std::string(max_bytes + 1, 'x'), [&](const std::string& error) { result = error; });
  ASSERT_TRUE(f.run_until([&] { return result.has_value(); }));
  EXPECT_EQ(*result, "failed to respond to key query: response exceeds limit of 1024 bytes");
  result.reset();
  (*kept)(std::string(max_bytes, 'x'), [&](const std::string& error) { result = error; });
  ASSERT_TRUE(f.run_until([&] { return result.has_value(); }));
  EXPECT_EQ(*result, "");
}

TEST(QueryNames, InternalNamesAreRejectedForClients) {
  const std::string refused = "Queries cannot contain the '_serf_' prefix";
  EXPECT_EQ(validate_query_name({.name = "load"}), "");
  EXPECT_EQ(validate_query_name({.name = "_serf_ping"}), "");
  EXPECT_EQ(validate_query_name({.name = "_serf_ping", .payload = "x"}), refused);
  EXPECT_EQ(validate_query_name({.name = "_serf_conflict"}), refused);
  EXPECT_EQ(validate_query_name({.name = "_serf_"}), refused);
}

TEST(QueryManager, MissedQueryIsOfferedToTheLastMemberOfALongList) {
  QueryManagerFixture f;
  f.pad_mirror();
  MemberFixture peer("peer");
  ASSERT_EQ(peer.join(f), "");
  f.run_for(5s);
  f.world.links().close(f.node, peer.node);
  f.ask({.name = "load"});
  f.run_for(1200ms);  // gossip and the first offer are lost
  f.world.links().open_again(f.node, peer.node);
  EXPECT_TRUE(f.run_until([&] { return !peer.seen.empty(); }, 1s));
}

TEST(QueryManager, MissedQueryIsOfferedAlthoughItsTagFilterExcludesMostMembers) {
  QueryManagerFixture f;
  MemberFixture peer("peer", [](EngineOptions& options) {
    options.meta = *metadata_of({{"role", "web"}}, 5);
  });
  ASSERT_EQ(peer.join(f), "");
  f.run_for(5s);
  const Versions versions = f.mirror.find("peer")->versions;
  for (int i = 0; i < 1000; ++i) {
    const std::string name = "other" + std::to_string(i);
    f.mirror.apply({.status = MemberStatus::alive, .versions = versions, .name = name});
  }
  f.world.links().close(f.node, peer.node);
  f.ask({.name = "load", .tags = {{"role", "web"}}, .want_acks = true});
  f.run_for(1200ms);  // gossip and the first offer are lost
  f.world.links().open_again(f.node, peer.node);
  EXPECT_TRUE(f.run_until([&] { return !peer.seen.empty(); }, 1s));
}

TEST(QueryManager, EndFollowsTheLastReplyBy200MillisecondsByDefault) {
  QueryManagerFixture f;
  const auto delay_of = [&](const QueryParams& params) {
    const auto ping = f.ask(params);
    EXPECT_TRUE(f.run_until([&] { return ping->acks.size() == 2; }));
    const Instant replied = f.now();
    EXPECT_TRUE(f.run_until([&] { return ping->done; }));
    return std::chrono::round<std::chrono::duration<int, std::deci>>(f.now() - replied);
  };
  EXPECT_EQ(delay_of({.name = "_serf_ping", .want_acks = true}), 200ms);
  EXPECT_EQ(delay_of({.name = "_serf_ping", .want_acks = true, .end_delay = {}}), 0ms);
}

}  // namespace
}  // namespace starling::member
