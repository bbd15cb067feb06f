#include "core/events/tree_rows.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"
#include "wire/tags.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

// Returns the number of packets that reach another zone for one event.
int zone_crossings(LogCluster& cluster, int sender, const std::function<int(int)>& zone_of) {
  int crossings = 0;
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    crossings += std::holds_alternative<LogData>(message) && zone_of(from) != zone_of(to);
    return true;
  };
  cluster.burst(sender, 1);
  cluster.run(5ms);
  cluster.on_log_message = {};
  return crossings;
}

TEST(TreeRows, MemberThatChangesItsZoneMovesInTheTree) {
  LogCluster cluster({.nodes = 12, .shards = 2, .zones = 2});
  const std::array<Tag, 1> tags{{{zone_tag, "zone-1"}}};
  std::array<std::byte, 64> buffer;
  Writer meta(buffer);
  encode_meta(tags, meta);
  cluster.command(0, commands::SetMeta{.meta = meta.written()});
  cluster.run(3s);
  const auto zone_of = [](int node) { return node == 0 ? 1 : node % 2; };
  EXPECT_EQ(zone_crossings(cluster, 0, zone_of), 1);
  EXPECT_EQ(zone_crossings(cluster, 2, zone_of), 1);
  EXPECT_TRUE(cluster.run_until_delivered(2, 1ms));
}

TEST(TreeRows, BranchIsRefilledWhenItsCandidatesLeave) {
  LogCluster cluster({.nodes = 60, .zones = 2});
  for (int node = 1; node < 56; node += 2) cluster.command(node, commands::Leave{});
  cluster.run(6s);
  for (int node = 1; node < 56; node += 2) cluster.stop(node);
  for (int node = 0; node < 20; node += 2) cluster.burst(node, 1);
  EXPECT_TRUE(cluster.run_until_delivered(10, 3ms));
}

}  // namespace
}  // namespace starling
