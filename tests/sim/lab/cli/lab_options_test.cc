#include "sim/lab/cli/lab_options.h"

#include <gtest/gtest.h>

#include <fstream>

#include "tests/agent/read_options.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent::lab {
namespace {

using std::chrono::milliseconds;

constexpr auto read = read_options<LabFlags>;
constexpr auto error_of = error_of_options<LabFlags>;

TEST(LabOptions, DefaultsCompareAllRules) {
  const auto options = read({});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->rules.size(), stop_kinds);
  EXPECT_EQ(experiments(*options).size(), stop_kinds);
  EXPECT_EQ(options->runs, 20u);
}

TEST(LabOptions, ParsesEveryFlag) {
  const auto options = read({"-members",        "1k,2.5m",      "-gossip=decay,hops:7,count",
                             "-loss=0,1%,0.1",  "-latency=wan", "-bytes=50",
                             "-serf-share=10%", "-churn=3/s",   "-interval=50ms",
                             "-fanout=5",       "-no-repair",   "-busy",
                             "-within=500ms",   "-runs=7",      "-seed=9",
                             "-threads=3",      "-json=a",      "-csv=b",
                             "-dead=2%",        "-id-gossip"});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->members, (std::vector<std::uint32_t>{1'000, 2'500'000}));
  EXPECT_EQ(options->rules,
            (std::vector<StopRule>{
                {.kind = StopKind::decay}, {StopKind::hops, 7}, {.kind = StopKind::count}}));
  EXPECT_EQ(options->losses, (std::vector<double>{0, 0.01, 0.1}));
  EXPECT_EQ(options->network, "wan");
  EXPECT_EQ(options->latency.low(), milliseconds(20));
  EXPECT_EQ(options->timing.probe_interval, std::chrono::seconds(5));
  EXPECT_EQ(options->timing.gossip_interval, milliseconds(50));
  EXPECT_EQ(options->timing.event_interval, milliseconds(25));
  EXPECT_EQ(options->event_bytes, 50u);
  EXPECT_DOUBLE_EQ(options->serf_share, 0.1);
  EXPECT_DOUBLE_EQ(options->churn, 3);
  EXPECT_DOUBLE_EQ(experiments(*options).front().dead_share, 0.02);
  EXPECT_TRUE(experiments(*options).front().id_gossip);
  EXPECT_EQ(options->fanout, 5u);
  EXPECT_FALSE(options->repair);
  EXPECT_TRUE(options->busy);
  EXPECT_EQ(options->within, milliseconds(500));
  EXPECT_EQ(options->runs, 7u);
  EXPECT_EQ(options->seed, 9u);
  EXPECT_EQ(options->threads, 3u);
  EXPECT_EQ(options->json_path, "a");
  EXPECT_EQ(options->csv_path, "b");
  EXPECT_EQ(experiments(*options).size(), 2u * 3u * 3u);
}

TEST(LabOptions, LatencySelectsTimingProfile) {
  EXPECT_EQ(read({"-latency=1ms..2ms"})->timing.ask_again, milliseconds(50));
  EXPECT_EQ(read({"-latency=20ms..120ms"})->timing.ask_again, milliseconds(300));
}

TEST(LabOptions, CheckDefaultsToSmallClustersWithLoss) {
  const auto options = read({"-check"});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->members, (std::vector{64u, 256u}));
  EXPECT_EQ(options->losses, std::vector{0.01});
  EXPECT_EQ(options->runs, 100u);
  EXPECT_EQ(read({"-check", "-members=32", "-runs=5"})->members, std::vector{32u});
  EXPECT_EQ(error_of({"-check", "-json=x"}),
            "-check cannot be combined with -json, -html or -csv; use -format json");
  EXPECT_EQ(error_of({"-engines", "-members=5k"}), "engines support at most 4096 members");
  EXPECT_EQ(error_of({"-engines", "-no-repair"}),
            "engines support -no-repair only with the rule count");
}

TEST(LabOptions, FanoutFlagAppliesToEachRule) {
  EXPECT_EQ(error_of({"-fanout=5", "-gossip=hops:7,10"}),
            "-fanout: hops:7,10 already sets a fanout");
  const auto options = read({"-fanout=5", "-gossip=hops,compare:2,count"});
  ASSERT_TRUE(options) << options.error();
  const auto all = experiments(*options);
  EXPECT_EQ(all[0].rule, (StopRule{.kind = StopKind::hops, .fanout = 5}));
  EXPECT_EQ(all[1].rule, (StopRule{StopKind::compare, 2, 5}));
  EXPECT_EQ(all[1].timing.gossip_nodes, 3u);
  EXPECT_EQ(all[2].rule, StopRule{.kind = StopKind::count});
  EXPECT_EQ(all[2].timing.gossip_nodes, 5u) << "count uses memberlist's gossip_nodes";
}

TEST(LabOptions, ReadsRoundTripTimesFromFile) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("round-trips");
  std::ofstream(path) << "0.2 100\n100 0.2\n";
  const auto options = read({"-latency", path});
  ASSERT_TRUE(options) << options.error();
  EXPECT_EQ(options->latency.sites(), 2u);
  // The dots in a path are not parsed as a range.
  EXPECT_TRUE(
      read({"-latency",
            directory.path("./../" + path.substr(path.rfind('/', path.rfind('/') - 1) + 1))}));
  std::ofstream(path) << "1 2\n3\n";
  EXPECT_NE(error_of({"-latency", path})
                .find("line 2: expected 2 values as in the previous lines, found 1"),
            std::string::npos);
}

TEST(LabOptions, InvalidValuesGiveSpecificErrors) {
  const auto expect_error = [](const std::string& argument, std::string_view what) {
    const std::string error = error_of({argument});
    EXPECT_NE(error.find(what), std::string::npos) << argument << ": " << error;
  };
  expect_error("-members=0", "must be 1 to 10m members");
  expect_error("-members=11m", "must be 1 to 10m members");
  expect_error("-members=1k,x", "parse error");
  expect_error("-members=2.7", "parse error");
  expect_error("-members=inf", "parse error");
  expect_error("-gossip=auto,bogus",
               "Unknown gossip rule: bogus. It must be auto, count, saturate");
  expect_error("-gossip=auto:3", "Invalid number in gossip rule auto:3");
  expect_error("-fanout=5", "-fanout: auto has a fixed fanout; select other rules with -gossip");
  expect_error("-loss=5", "write a share as 5% or 0.05");
  expect_error("-loss=95%", "must be at most 90%");
  expect_error("-latency=/nowhere", "expected lan, wan, a range such as 20ms..120ms, or a file");
  expect_error("-latency=5ms..1ms", "the minimum must not exceed the maximum");
  expect_error("-latency=5..6", "missing unit");
  expect_error("-fanout=33", "must be 1 to 32");
  expect_error("-runs=0", "must be 1 to 100000");
  expect_error("-bytes=1.5", "parse error");
  expect_error("-interval=0s", "must be greater than 0");
  expect_error("-churn=1000",
               "-churn: more than half of 1000 members would be down at the same time");
}

}  // namespace
}  // namespace starling::agent::lab
