#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(TagsCommand, MatchesSerfRecording) {
  const nlohmann::json exchange = rpc_exchange("cli:tags");
  const Outcome outcome = replay(exchange, tags_command());
  EXPECT_EQ(outcome.status, 0);
  EXPECT_EQ(outcome.out, exchange["stdout"].get<std::string>());
  // Serf encodes the tags in random order, so compare the decoded value of the last request.
  const std::string last = from_hex(exchange["request"].back()["hex"]);
  ASSERT_GE(outcome.sent.size(), last.size());
  const std::string actual = outcome.sent.substr(outcome.sent.size() - last.size());
  EXPECT_EQ(nlohmann::json::from_msgpack(actual), nlohmann::json::from_msgpack(last));
}

TEST(TagsCommand, MemberFlagUpdatesHostedMember) {
  const AgentShell agent;
  agent.out(host_command(), {"gw", "-tag=b=2"});
  EXPECT_EQ(agent.out(tags_command(), {"-member", "gw", "-set", "a=1", "-delete", "b"}),
            "Successfully updated gw tags\n");
  EXPECT_TRUE(agent.shows(hosted_command(), "alive  a=1\n"));
}

TEST(TagsCommand, RejectsMissingOrInvalidTags) {
  EXPECT_TRUE(run_command(tags_command(), {}).err.contains("Usage: starling tags"));
  EXPECT_EQ(run_command(tags_command(), {"-set", "foo"}).err, "Error: Invalid tag: 'foo'\n");
}

}  // namespace
}  // namespace starling::agent::cli
