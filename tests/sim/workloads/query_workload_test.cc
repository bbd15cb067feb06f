#include "sim/workloads/query_workload.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

class QueryWorkloadTest : public testing::Test {
 protected:
  QueryWorkloadTest() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    world_.run_until(world_.now() + seconds(20));
  }
  // Sends a query and runs past its timeout.
  void ask(const QuerySpec& spec) {
    ASSERT_TRUE(workload_.send_query(a, spec));
    world_.run_until(world_.now() + seconds(20));
    EXPECT_TRUE(queries_.is_over(spec.name));
    EXPECT_EQ(world_.checkers().violations().count(), 0U);
  }

  World world_{{.seed = 4, .nodes = 4, .swim = {}, .serf = {}, .label = {}}};
  QueryWorkload workload_{world_, Random(9)};
  const QueryChecker& queries_ = world_.checkers().queries();
};

TEST_F(QueryWorkloadTest, AllNodesReceiveQueryAndMostRespond) {
  std::size_t responses = 0;
  for (int i = 0; i < 10; ++i) {
    const std::string name = "q" + std::to_string(i);
    ask({.name = name, .payload = "p", .timeout = seconds(3), .relay_factor = 2});
    EXPECT_EQ(queries_.received_by(name), 4U) << name;
    responses += queries_.responses(name);
  }
  // One response in ten is oversized. One in five is delayed and may miss the deadline.
  EXPECT_GT(responses, 20U);
  EXPECT_LT(responses, 40U);
  EXPECT_GT(world_.report()[Count::responses_rejected], 0U);
}

TEST_F(QueryWorkloadTest, NodeFilterReachesOnlyNamedNodes) {
  ask({.name = "q", .payload = "p", .nodes = {b, c}, .timeout = seconds(3)});
  EXPECT_EQ(queries_.received_by("q"), 2U);
}

TEST_F(QueryWorkloadTest, TagFilterGetsRepliesOnlyFromMatchingNode) {
  std::uint64_t acks = 0;
  for (int i = 0; i < 5; ++i) {
    const std::string name = "q" + std::to_string(i);
    ask({.name = name, .payload = "p", .tagged = b, .timeout = seconds(3)});
    EXPECT_LE(queries_.responses(name), 1U);
    EXPECT_EQ(world_.report()[Count::query_acks], ++acks);
  }
}

TEST_F(QueryWorkloadTest, StoppedNodeCannotSendQuery) {
  world_.stop(a, false);
  EXPECT_FALSE(workload_.send_query(a, {.name = "q"}));
  EXPECT_EQ(queries_.spec_of("q"), nullptr);
}

}  // namespace
}  // namespace starling::sim
