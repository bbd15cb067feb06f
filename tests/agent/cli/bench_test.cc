#include "agent/cli/html_report.h"
#include "tests/agent/agent_thread.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome bench_on_new_agent(const std::vector<std::string>& agent_flags,
                           std::vector<std::string> flags) {
  AgentThread agent(agent_flags);
  flags.push_back("-rpc-addr=" + agent.rpc);
  const Outcome outcome = run_command(bench_command(), flags);
  EXPECT_TRUE(RpcClient::connect(agent.rpc, "").value().call(LeaveRequest{}));
  agent.finish();
  return outcome;
}

TEST(BenchCommand, InvalidFlagsAreRefusedBeforeConnecting) {
  const std::pair<std::vector<std::string>, std::string> cases[] = {
      {{"-size=23"}, "invalid value \"23\" for flag -size: must"},
      {{"-rate=0"}, "invalid value \"0\" for flag -rate: must"},
      {{"-time=0s"}, "-time must"},
      {{"-senders=65"}, "invalid value \"65\" for flag -senders: must"},
      {{"-sample=0"}, "-sample must"},
      {{"-find", "-rate=5"}, "-rate and -find"},
      {{"-budget=1", "-rate=2000"}, "The load exceeds -budget"},
      {{"-budget=1", "-rate=5k", "-gossip=auto,hops"}, "The load exceeds -budget"},
      {{"-order=fifo,x"}, "invalid value"},
      {{"-order=total"}, "-order requires"},
      {{"-agent-flag=-x"}, "-agent-flag requires"},
      {{"-local=2", "-senders=1,3"}, "-senders must"},
      {{"-local=2", "-rpc-addr=x"}, "-local and -rpc-addr"},
      {{"x"}, "bench takes no arguments"}};
  for (const auto& [flags, message] : cases) {
    const Outcome outcome = run_command(bench_command(), flags);
    EXPECT_EQ(outcome.status, 1);
    EXPECT_TRUE((outcome.err + outcome.out).starts_with(message)) << outcome.out;
  }
}

TEST(BenchCommand, JsonAccountsForEveryOfferedEvent) {
  const Outcome outcome = bench_on_new_agent({"-node=a"}, {"-time=200ms", "-format=json"});
  ASSERT_EQ(outcome.status, 0) << outcome.out;
  const nlohmann::json run = nlohmann::json::parse(outcome.out).at("runs").at(0);
  EXPECT_EQ(run.at("offered"), 200);
  EXPECT_EQ(run.at("accepted").get<int>() + run.at("held_back").get<int>(), 200);
  EXPECT_EQ(run.at("received"), run.at("accepted"));
  EXPECT_EQ(run.at("sample").at(0).at("member"), "a");
}

TEST(BenchCommand, AgentWithDisableBenchRefusesRun) {
  const Outcome outcome = bench_on_new_agent({"-node=a", "-disable-bench"}, {});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.ends_with(
      "Error running the benchmark: benchmarks are disabled by -disable-bench: member=\"a\"\n"))
      << outcome.err;
}

TEST(HtmlReport, TextIsEscapedAndBarsAreProportional) {
  const std::string bad = "<script>";
  const std::string page =
      to_html({bad, {{bad, {{bad, {{bad, bad, 1, 5}}}}}}, {Row{Cell{bad}}}, bad});
  EXPECT_FALSE(page.contains(bad));
  EXPECT_TRUE(page.contains("<rect width=\"50.0\""));
  EXPECT_TRUE(page.contains("<rect width=\"250.0\""));
}

}  // namespace
}  // namespace starling::agent::cli
