#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(EventCommand, MatchesRecordedSerfOutput) {
  expect_as_recorded("cli:event", event_command());
  expect_as_recorded("cli:event_nopayload_nocoalesce", event_command());
}

TEST(EventCommand, CoalescesOnlyOnRequest) {
  const AgentShell agent;
  EXPECT_EQ(agent.out(event_command(), {"purge"}),
            "Event 'purge' dispatched! Coalescing enabled: false\n");
  EXPECT_EQ(agent.out(event_command(), {"-coalesce", "purge"}),
            "Event 'purge' dispatched! Coalescing enabled: true\n");
}

TEST(EventCommand, RejectsWrongArgumentCount) {
  EXPECT_TRUE(run_command(event_command(), {})
                  .err.starts_with("An event name must be specified.\nUsage: starling event"));
  const Outcome outcome = run_command(event_command(), {"a", "b", "c"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.starts_with(
      "Too many command line arguments. Only a name and payload must be specified.\nUsage: "));
}

TEST(EventCommand, PublishesInOrder) {
  const AgentShell agent;
  EXPECT_TRUE(agent.out(event_command(), {"-order=fifo", "-topic=web", "deploy", "v42"})
                  .starts_with("Event 'deploy' dispatched! Order: fifo, topic 'web', id "));
  nlohmann::json result = agent.json(event_command(), {"-order=fifo", "-topic=web", "deploy"});
  EXPECT_TRUE(
      agent.shows(topics_command(), "last " + result["id"].get<std::string>() + "  2 events"));
  result.erase("id");
  EXPECT_EQ(result.dump(), R"({"duplicate":false,"event":"deploy","order":"fifo","topic":"web"})");
  EXPECT_EQ(agent.err(event_command(), {"-topic=web", "deploy"}), "-topic requires -order\n");
  EXPECT_TRUE(agent.err(event_command(), {"-order=fifo", "-id=k", "deploy"})
                  .ends_with("require -order=total\n"));
}

// The client validates the rule itself, because a Serf agent would not.
TEST(EventCommand, RejectsInvalidGossipRule) {
  const Outcome unknown = run_command(event_command(), {"-gossip=nonsense", "deploy"});
  EXPECT_EQ(unknown.status, 1);
  EXPECT_TRUE(unknown.err.starts_with("Unknown gossip rule: nonsense. It must be auto, count, "))
      << unknown.out;
  const Outcome number = run_command(event_command(), {"-gossip=decay:2", "deploy"});
  EXPECT_EQ(number.status, 1);
  EXPECT_TRUE(number.err.starts_with("Invalid number in gossip rule decay:2: "));
}

TEST(EventCommand, PrintsWarningAndHintOnStandardError) {
  const auto outcome = [](const ResponseHeader& response) {
    std::string answers;
    append(answers, ResponseHeader{.error = "", .sequence = 1});
    append(answers, response);
    OneShotServer server(answers, SIZE_MAX);
    return run_command(event_command(), {"-rpc-addr=" + server.address(), "deploy"});
  };
  const Outcome warned = outcome({.error = "", .sequence = 2, .warning = "not for Serf"});
  EXPECT_EQ(warned.status, 0);
  EXPECT_EQ(warned.err, "Warning: not for Serf\n");
  const Outcome refused = outcome(
      {.error = "too large", .sequence = 2, .code = std::to_underlying(ErrorCode::too_large)});
  EXPECT_EQ(refused.status, 1);
  EXPECT_TRUE(refused.err.contains("-starling-only"));
}

TEST(EventCommand, RejectsUnusableFile) {
  EXPECT_EQ(run_command(event_command(), {"-file=/nonexistent", "deploy"}).err,
            "Error reading payload: open /nonexistent: no such file or directory\n");
  EXPECT_EQ(run_command(event_command(), {"-file=-", "deploy", "v1"}).err,
            "-file cannot be combined with a payload argument\n");
}

}  // namespace
}  // namespace starling::agent::cli
