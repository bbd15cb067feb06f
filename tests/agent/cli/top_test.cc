#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(TopCommand, PrintsOneLinePerSample) {
  const AgentShell agent;
  const std::string text = agent.out(top_command(), {"-interval=50ms", "-count=2"});
  EXPECT_EQ(std::ranges::count(text, '\n'), 2);
  EXPECT_TRUE(text.starts_with("a: 1 alive, 0 leaving, 0 failed, 0 left")) << text;
}

TEST(TopCommand, FirstJsonSampleHasRates) {
  const AgentShell agent;
  const RunningAgent peer("b", {"-join", agent.bind});
  EXPECT_TRUE(eventually([&] {
    nlohmann::json sample = agent.json(top_command(), {"-interval=500ms", "-count=1"});
    return sample["per_second"]["probes"] > 0.0 && sample["members"]["alive"] == 2;
  }));
}

TEST(TopCommand, RejectsInvalidArguments) {
  EXPECT_EQ(run_command(top_command(), {"-interval=1ns"}).status, 1);
  EXPECT_EQ(run_command(top_command(), {"-count=0"}).err, "-count must be at least 1\n");
  EXPECT_EQ(run_command(top_command(), {"-format=xml"}).err, "Invalid output format \"xml\"\n");
  EXPECT_EQ(run_command(top_command(), {"x"}).status, 1);
}

}  // namespace
}  // namespace starling::agent::cli
