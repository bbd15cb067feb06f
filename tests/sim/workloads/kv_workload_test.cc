#include "sim/workloads/kv_workload.h"

#include <gtest/gtest.h>

#include "node/kv/kv_messages.h"
#include "sim/scenarios/campaign.h"
#include "sim/world/probe.h"
#include "wire/stamp.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(KvWorkload, RunsWhenEverythingIsEnabled) {
  RunOptions options;
  options.nodes = 5;
  options.everything = true;
  const RunResult result = run_seed(1, options);
  EXPECT_TRUE(result.ok()) << result.kept.at(0).text;
  EXPECT_GT(result.report[Count::kv_entries_received], 0U);
  EXPECT_GT(result.report[Count::kv_replicas_compared], 0U);
}

TEST(KvWorkload, ReportsDivergedReplicasInPartition) {
  for (const bool split : {false, true}) {
    World world(probed_world({.nodes = 4}, 1));
    Random random(1);
    KvWorkload workload(world, random);
    settle(world, random);
    world.run_until(world.now() + seconds(20));
    if (split) world.links().split(1, std::vector<std::uint8_t>{0, 0, 1, 1});
    workload.schedule_for(seconds(5));
    world.run_until(world.now() + seconds(10));
    workload.expect_equal();
    const std::vector<Violation>& found = world.checkers().violations().kept();
    EXPECT_EQ(std::ranges::count(found, Rule::replicas_differ, &Violation::rule) > 0, split);
    EXPECT_EQ(std::ranges::count(found, Rule::write_lost, &Violation::rule) > 0, split);
    EXPECT_EQ(found.empty(), !split);
  }
}

TEST(KvWorkload, ReportsEntryThatWasNeverWritten) {
  World world(probed_world({.nodes = 4}, 1));
  Random random(1);
  KvWorkload workload(world, random);
  settle(world, random);
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  kv::put_map_entry({.key = "k", .value = "v", .writer = "n000", .timestamp = kv::Timestamp{1}},
                    out);
  const std::array stamp{static_cast<std::byte>(StampKind::kv)};
  world.command(NodeId{0}, commands::UserEvent{.name = "kv",
                                               .payload = out.written(),
                                               .stamp = stamp,
                                               .starling_only = true,
                                               .auxiliary = true});
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(world.checkers().violations().kept().at(0).rule, Rule::unexpected_entry);
}

}  // namespace
}  // namespace starling::sim
