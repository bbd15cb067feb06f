#include "agent/agent_backend.h"

#include "io/storage/state_files.h"
#include "tests/agent/service_fixture.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(AgentBackend, ChangeTagsUpdatesOnlyTheGivenKeys) {
  BackendFixture f("a");
  EXPECT_EQ(f.answer(&Backend::change_tags, TagsRequest{.tags = {{"x", "1"}}, .delete_tags = {}}),
            "");
  EXPECT_EQ(f.service.tags(), (Tags{{"role", "web"}, {"x", "1"}}));
  // Passing the agent's name as the member changes the local member's tags.
  EXPECT_EQ(f.answer(&Backend::change_member_tags,
                     MemberTagsRequest{.member = "a", .tags = {}, .delete_tags = {"role"}}),
            "");
  EXPECT_EQ(f.service.tags(), (Tags{{"x", "1"}}));
  EXPECT_TRUE(f.run_until([&] {
    return f.members.find("a")->tags == encode_tags(Tags{{"x", "1"}});
  }));
  const TagsRequest large{.tags = {{"x", std::string(600, 'y')}}, .delete_tags = {}};
  EXPECT_EQ(f.answer(&Backend::change_tags, large),
            "Encoded length of tags exceeds limit of 512 bytes: 607 are needed; remove or shorten "
            "tags, or move large values to the KV store");
  EXPECT_EQ(f.service.tags(), (Tags{{"x", "1"}}));
}

TEST(AgentBackend, ReservesTagSpaceForServiceGoingDown) {
  BackendFixture f("a");
  f.config.services = {
      R"({"name": "web", "port": 80, "check": {"ttl": "1h", "status": "passing"}})"};
  f.service.reload_tags({}, {}, [](const Error&) {});
  const auto set = [&](const std::string& key, const std::string& value) {
    return f.answer(&Backend::change_tags, TagsRequest{.tags = {{key, value}}, .delete_tags = {}});
  };
  ASSERT_EQ(set("svc.web", "80"), "");
  std::string filler(512, 'x');
  while (!set("filling", filler).empty()) filler.pop_back();
  EXPECT_EQ(set("svc.web", "80 down"), "");
}

// A full disk must not make peers keep sending requests to a service that is down.
TEST(AgentBackend, PublishesCheckResultsWhenTagsFileIsUnwritable) {
  BackendFixture f("a", [&](Config& config) { config.tags_file = "/nonexistent/tags"; });
  f.config.services = {
      R"({"name": "web", "port": 80, "check": {"ttl": "1h", "status": "passing"}})"};
  f.service.reload_tags({}, {}, [](const Error&) {});
  EXPECT_NE(f.answer(&Backend::change_tags, TagsRequest{.tags = {{"x", "1"}}, .delete_tags = {}}),
            "");
  f.answer(&Backend::update_check, CheckUpdateRequest{.id = "web", .status = "critical"});
  EXPECT_TRUE(f.run_until([&] { return f.members.find("a")->tags.contains("80 down reported"); }));
}

TEST(AgentBackend, PersistsDrainedStateOfServiceWithoutCheck) {
  const test::TemporaryDirectory directory;
  BackendFixture f("a", [&](Config& config) { config.tags_file = directory.path("tags"); });
  f.config.services = {"web:80"};
  f.service.reload_tags({}, {}, [](const Error&) {});
  const auto stored_after = [&](const std::string& value) {
    f.answer(&Backend::change_tags, TagsRequest{.tags = {{"svc.web", value}}, .delete_tags = {}});
    return io::read_tags_file(f.config.tags_file).value_or(Tags{});
  };
  EXPECT_EQ(stored_after("80 draining"),
            (Tags{{"role", "web"}, {maintenance_key("web"), "draining"}}));
  EXPECT_EQ(stored_after("80"), (Tags{{"role", "web"}}));
}

TEST(AgentBackend, RejectsInvalidRequestsWithoutCallingEngine) {
  BackendFixture f("a");
  EXPECT_TRUE(f.service.submit_event({.name = "e", .gossip = "nonsense"}, nullptr)
                  .error.text.starts_with("Unknown gossip rule"));
  f.config.disable_bench = true;
  EXPECT_TRUE(f.service.submit_event({.name = "e", .benchmark = true}, nullptr)
                  .error.text.contains("-disable-bench"));
  f.config.validate_node_names = true;
  EXPECT_EQ(f.answer(&Backend::host_member, HostMemberRequest{.name = "not a name"}),
            validate_node_name("not a name").value_or("?"));
  std::string error;
  EXPECT_EQ(f.service.send_query({.name = "_serf_conflict", .payload = {}, .nodes = {}, .tags = {}},
                                 {}, [&](const std::string& why) { error = why; }),
            0U);
  EXPECT_NE(error, "");
}

TEST(AgentBackend, HostedCountExcludesLocalMember) {
  BackendFixture f("a");
  EXPECT_EQ(f.answer(&Backend::host_member, HostMemberRequest{.name = "h"}), "");
  EXPECT_TRUE(f.service.hosts("h"));
  EXPECT_FALSE(f.service.hosts("a"));
  EXPECT_EQ(f.service.hosted(), 1U);
  EXPECT_EQ(f.answer(&Backend::unhost_member, UnhostMemberRequest{.name = "h"}), "");
  EXPECT_EQ(f.service.hosted(), 0U);
}

TEST(AgentBackend, ReturnsStatsAndExplanations) {
  BackendFixture f("a");
  std::optional<Stats> stats;
  std::optional<ExplainResponse> reasons;
  f.service.stats([&](const Stats& result) { stats = result; });
  f.service.explain({.node = "a"},
                    [&](const ExplainResponse& result, const std::string&) { reasons = result; });
  ASSERT_TRUE(f.run_until([&] { return stats && reasons; }));
  EXPECT_EQ((*stats)["agent"]["name"], "a");
  EXPECT_EQ((*stats)["serf"]["members"], "1");
  EXPECT_EQ((*stats)["tags"], (Tags{{"role", "web"}}));
  EXPECT_EQ((*stats)["starling"]["more"], "7") << "added by other components";
  EXPECT_TRUE(reasons->member);
  std::string error;
  f.service.explain({.node = "b"},
                    [&](const ExplainResponse&, const std::string& why) { error = why; });
  EXPECT_TRUE(f.run_until([&] { return !error.empty(); }));
  EXPECT_EQ(error, "unknown member \"b\"");
}

// The client gets its response before the agent exits. As in Serf, a second leave is rejected and
// also stops the agent.
TEST(AgentBackend, ClientLeaveStopsAgentAfterResponding) {
  std::vector<std::string> errors;
  // A leave takes a second. Retry if the second request was delayed too long to overlap it.
  for (bool late = true; late;) {
    BackendFixture f("a");
    errors.clear();
    const auto record = [&](const std::string& error) {
      EXPECT_EQ(f.ends, static_cast<int>(errors.size()));
      errors.push_back(error);
    };
    const Instant begun = EventLoop::now();
    f.service.leave({}, record);
    EXPECT_TRUE(f.node.is_leaving());
    f.service.leave({}, record);
    late = EventLoop::now() - begun > std::chrono::milliseconds(500);
    EXPECT_TRUE(f.run_until([&] { return f.ends == 2; }));
    EXPECT_TRUE(f.node.has_left());
  }
  EXPECT_EQ(errors, (std::vector<std::string>{"Leave already in progress", ""}));
}

TEST(AgentBackend, LeaveClusterDoesNotStopAgent) {
  BackendFixture f("a");
  bool done = false;
  f.service.leave_cluster([&](const std::string& error) { done = error.empty(); });
  EXPECT_TRUE(f.run_until([&] { return done; }));
  EXPECT_EQ(f.ends, 0);
}

TEST(AgentBackend, ExplainAsksObserversOnlyForMemberWithDetectionTime) {
  BackendFixture a("a"), b("b");
  const auto both_until = [&](auto done) {
    return a.run_until([&] {
      b.loop.run_once(std::chrono::milliseconds(5));
      return done();
    });
  };
  const auto explain_b = [&](BackendFixture& on) {
    std::optional<ExplainResponse> result;
    on.service.explain({.node = "b"},
                       [&](const ExplainResponse& got, const std::string&) { result = got; });
    EXPECT_TRUE(both_until([&] { return result.has_value(); }));
    return result.value_or(ExplainResponse{});
  };
  a.engine->commands().send(commands::Join{.at = b.engine->transport().bound()},
                            [](const events::Done&) {});
  ASSERT_TRUE(both_until([&] { return a.members.size() == 2 && b.members.size() == 2; }));
  EXPECT_TRUE(explain_b(b).paths.empty());

  b.service.change_tags({.tags = {{"detect", "10s"}}, .delete_tags = {}},
                        [](const std::string&) {});
  // The observer starts its heartbeats some time after it has received the tag.
  for (BackendFixture* const on : {&a, &b}) {
    ExplainResponse result;
    ASSERT_TRUE(both_until([&] {
      result = explain_b(*on);
      return !result.paths.empty() && result.paths[0].state == "healthy";
    }));
    EXPECT_EQ(result.paths[0].observer, "a");
    EXPECT_EQ(result.member->degraded, false);
    EXPECT_EQ(result.paths.size(), 1U);
  }
}

TEST(AgentBackend, KeyChangeWritesKeyringFileOrReportsTheError) {
  const std::string old = "YWFhYWFhYWFhYWFhYWFhYQ==", fresh = "YmJiYmJiYmJiYmJiYmJiYg==";
  Keyring keyring;
  ASSERT_TRUE(keyring.add(*decode_key(old)));
  const auto install = [&](const std::string& file) {
    BackendFixture f("a", [&](Config& config) { config.keyring_file = file; },
                     {.keyring = keyring, .query_timeout_mult = 600});
    std::optional<Tags> messages;
    f.service.change_keys(
        KeyChange::install, fresh,
        [&](const KeyOutcome& outcome, const std::string&) { messages = outcome.messages; });
    EXPECT_TRUE(f.run_until([&] { return messages.has_value(); }));
    return messages;
  };
  const test::TemporaryDirectory directory;
  EXPECT_EQ(install(directory.path("ring")), Tags{});
  EXPECT_EQ(directory.read("ring"), "[\n  \"" + old + "\",\n  \"" + fresh + "\"\n]");
  EXPECT_EQ(
      install("/nonexistent/ring"),
      (Tags{{"a",
             "Failed to write keyring file: open /nonexistent/ring: no such file or directory"}}));
}

}  // namespace
}  // namespace starling::agent
