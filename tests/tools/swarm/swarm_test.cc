// End-to-end tests of run_swarm() with a small swarm.
#include "tools/swarm/swarm.h"

#include <fstream>
#include <sstream>

#include <nlohmann/json.hpp>

#include "tests/support/temporary_directory.h"
#include "tests/tools/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

TEST(Swarm, KillScenarioPassesAndWritesJson) {
  const test::TemporaryDirectory directory;
  SwarmOptions options = small_options("kill 2");
  options.encrypt = true;
  options.json_path = directory.path("swarm.json");
  std::ostringstream out;
  SwarmConsole console{.out = out};
  std::expected<bool, std::string> passed = false;
  nlohmann::json json;
  // Retry after a stall, because the members of a stalled engine are correctly declared dead.
  for (int tries = 0; tries < 5 && passed == false; ++tries) {
    out.str("");
    passed = run_swarm(options, console);
    ASSERT_TRUE(passed) << passed.error();
    json = nlohmann::json::parse(std::ifstream(options.json_path));
    if (json["counters"]["overload_episodes"] == 0) break;
  }
  EXPECT_EQ(passed, true) << out.str();
  EXPECT_NE(out.str().find("passed: 1 of 1 steps"), std::string::npos) << out.str();

  // The fields documented in docs/reference/swarm-json.md.
  EXPECT_EQ(json["schema"], 3);
  for (const std::string key : {"passed", "interrupted", "took_s", "options", "bounds", "bootstrap",
                                "steps", "agreement", "counters", "timeline"}) {
    EXPECT_TRUE(json.contains(key)) << key;
  }
  EXPECT_EQ(json["steps"][0]["reported_by_all"], 2);
  EXPECT_EQ(json["steps"][0]["false_failures"], 0);
  EXPECT_EQ(json["agreement"]["alive"], 58);
  EXPECT_EQ(json["agreement"]["failed"], 2);
  EXPECT_GT(json["counters"]["probes_sent"], 0);
  EXPECT_FALSE(json["timeline"].empty());
  EXPECT_EQ(json["counters"]["packets_dropped"], 0) << "all engines have the key";
}

TEST(Swarm, MeasuredProbeCostSetsProbeInterval) {
  SwarmOptions options;
  options.members = 1'000'000;
  options.engines = 2;
  Duration cost{};
  for (int tries = 0; tries < 5 && cost == Duration{}; ++tries)
    cost = measure_probe_cost(options, 1);
  EXPECT_GT(cost, std::chrono::nanoseconds(100));
  EXPECT_GE(make_plan(options, 2, cost).probe_interval.interval, cost * options.members);
}

TEST(Swarm, FailsOnTimeout) {
  SwarmOptions options = small_options("wait 1m");
  options.timeout = std::chrono::milliseconds(300);
  std::ostringstream out;
  SwarmConsole console{.out = out, .json = true};
  EXPECT_EQ(run_swarm(options, console), false);
  EXPECT_EQ(nlohmann::json::parse(out.str())["passed"], false)
      << "the output must be only the JSON report";
}

TEST(Swarm, StopsWhenInterrupted) {
  SwarmOptions options = small_options("wait 1h");
  std::ostringstream out;
  int ticks = 0;
  SwarmConsole console{.out = out, .interrupted = [&] { return ++ticks > 5; }};
  EXPECT_EQ(run_swarm(options, console), false);
  EXPECT_TRUE(out.str().ends_with("interrupted\n")) << out.str();
}

TEST(Swarm, InvalidOptionsFailBeforeStart) {
  std::ostringstream out;
  SwarmConsole console{.out = out};
  const auto error_of = [&](const SwarmOptions& options) -> std::string {
    const auto done = run_swarm(options, console);
    return done ? "none" : done.error();
  };
  SwarmOptions options = small_options();
  options.engines = 1;
  EXPECT_TRUE(error_of(options).starts_with("engines must be between 2 and 4096, got 1"))
      << error_of(options);
  options = small_options();
  options.memory_bytes_max = 1;
  EXPECT_TRUE(error_of(options).starts_with("60 members on 3 engines need")) << error_of(options);
  options = small_options();
  options.json_path = "/nowhere/at/all.json";
  EXPECT_EQ(error_of(options), "open /nowhere/at/all.json: no such file or directory");
  EXPECT_EQ(out.str(), "") << "errors must precede any output";
}

TEST(SwarmPlan, DerivesThreadsAndProbeInterval) {
  SwarmOptions options;
  options.members = 1'000'000;
  options.engines = 32;
  const SwarmPlan plan = make_plan(options, 2);
  EXPECT_EQ(plan.threads, 2u);
  EXPECT_EQ(plan.swim.probe_interval, plan.probe_interval.interval);
  EXPECT_GT(plan.probe_interval.interval, std::chrono::seconds(1));
  options.threads = 64;
  EXPECT_EQ(make_plan(options, 2).threads, 32u) << "at most one thread per engine";
  EXPECT_EQ(make_plan(options, 2).probe_interval.interval, plan.probe_interval.interval)
      << "the interval depends on cores, not threads";
  options.probe_interval = std::chrono::seconds(1);
  EXPECT_EQ(make_plan(options, 2).probe_interval.reason, "set with -probe-interval");
}

}  // namespace
}  // namespace starling::agent::swarm
