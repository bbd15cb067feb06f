#include "tools/swarm/swarm_options.h"

#include <gtest/gtest.h>

#include "tests/agent/read_options.h"

namespace starling::agent::swarm {
namespace {

constexpr auto read = read_options<SwarmFlags>;
constexpr auto error_of = error_of_options<SwarmFlags>;

TEST(SwarmOptions, NoFlagsGiveDefaults) {
  const auto options = read({});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->members, 1'000u);
  EXPECT_EQ(options->engines, 16u);
  EXPECT_EQ(options->transport, SwarmTransport::memory);
  EXPECT_TRUE(options->steps.empty());
}

TEST(SwarmOptions, ParsesEveryFlag) {
  const auto options =
      read({"--members", "100000", "--engines=32", "--threads=4", "--transport=sockets",
            "--probe-interval=2s", "--profile=wan", "--encrypt", "--compress", "--seed=9", "--json",
            "out.json", "--limit-memory=1.5", "--timeout=10m"});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->members, 100'000u);
  EXPECT_EQ(options->engines, 32u);
  EXPECT_EQ(options->threads, 4u);
  EXPECT_EQ(options->transport, SwarmTransport::sockets);
  EXPECT_EQ(options->probe_interval, std::chrono::seconds(2));
  EXPECT_EQ(options->profile, Profile::wan);
  EXPECT_TRUE(options->encrypt);
  EXPECT_TRUE(options->compress);
  EXPECT_EQ(options->seed, 9u);
  EXPECT_EQ(options->json_path, "out.json");
  EXPECT_EQ(options->memory_bytes_max, 3ull << 29);
  EXPECT_EQ(options->timeout, std::chrono::minutes(10));
}

TEST(SwarmOptions, ScenarioKeepsStepOrder) {
  const auto options = read({"--scenario", "kill 3; kill-engine; loss 5%"});
  ASSERT_TRUE(options) << options.error();
  std::vector<std::string> texts;
  for (const ScenarioStep& step : options->steps) texts.push_back(step.text);
  EXPECT_EQ(texts, (std::vector<std::string>{"kill 3", "kill-engine", "loss 5%"}));
}

TEST(SwarmOptions, RejectsInvalidValues) {
  EXPECT_NE(error_of({"--engines=1"}).find("engines must be between 2 and 4096, got 1"),
            std::string::npos);
  EXPECT_NE(error_of({"--members=5"})
                .find("members must be between the number of engines and 10000000, got 5"),
            std::string::npos);
  EXPECT_NE(error_of({"--members=10000001"})
                .find("members must be between the number of engines and 10000000, got 10000001"),
            std::string::npos);
  EXPECT_NE(error_of({"--threads=1000"}).find("threads must be at most 256, got 1000"),
            std::string::npos);
  EXPECT_NE(error_of({"--probe-interval=1ms"}).find("probe-interval must be at least 10ms"),
            std::string::npos);
  EXPECT_NE(error_of({"--scenario=kill 501"}).find("more than half"), std::string::npos);
  EXPECT_NE(error_of({"--scenario=kill 300; leave 201"}).find("leave 201"), std::string::npos);
  EXPECT_NE(error_of({"--scenario=update 1001"}).find("exceeds the number of members"),
            std::string::npos);
  EXPECT_NE(error_of({"--engines=2", "--scenario=kill-engine;kill-engine"}).find("more than half"),
            std::string::npos);
  EXPECT_NE(error_of({"--scenario=kill x"}).find("step \"kill x\""), std::string::npos);
  for (const std::string flag :
       {"--members=x", "--members=-1", "--transport=dpdk", "--profile=x", "--probe-interval=0s",
        "--probe-interval=5", "--limit-memory=0", "--seed=99999999999999999999", "--timeout=-1s"}) {
    EXPECT_NE(error_of({flag}).find("invalid value"), std::string::npos) << flag;
  }
  EXPECT_EQ(error_of({"--scenario=kill 500"}), "none");
}

TEST(SwarmOptions, TransportNamesRoundTrip) {
  for (const SwarmTransport transport :
       {SwarmTransport::memory, SwarmTransport::uring, SwarmTransport::sockets}) {
    EXPECT_EQ(swarm_transport_from(to_text(transport)), transport);
  }
}

}  // namespace
}  // namespace starling::agent::swarm
