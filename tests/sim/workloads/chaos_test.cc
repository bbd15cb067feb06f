#include "sim/workloads/chaos.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ChaosTest : public testing::Test {
 protected:
  ChaosTest() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    world_.run_until(world_.now() + seconds(2));
  }
  Fault fault(FaultKind kind, Duration begin, Duration end) {
    Fault fault;
    fault.kind = kind;
    fault.begin = begin;
    fault.end = end;
    fault.node = NodeId{1};
    fault.other = NodeId{2};
    return fault;
  }
  void run(Duration time) { world_.run_until(world_.now() + time); }

  World world_{{.seed = 1, .nodes = 3, .swim = {}, .serf = {}, .label = {}}};
  QueryWorkload workload_{world_, Random(7)};
};

TEST_F(ChaosTest, OverlappingFaultsCombineProbabilities) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::loss, seconds(1), seconds(4)));
  plan.faults.push_back(fault(FaultKind::loss, seconds(2), seconds(3)));
  plan.faults[0].amount = plan.faults[1].amount = 0.5;
  Chaos chaos(world_, workload_, plan);
  const NetworkConditions& conditions = world_.network().conditions();
  run(milliseconds(1500));
  EXPECT_DOUBLE_EQ(conditions.loss, 0.5);
  run(seconds(1));
  EXPECT_DOUBLE_EQ(conditions.loss, 0.75);
  run(seconds(1));
  EXPECT_DOUBLE_EQ(conditions.loss, 0.5);
  run(seconds(1));
  EXPECT_DOUBLE_EQ(conditions.loss, 0);
}

TEST_F(ChaosTest, CrashEndsWithRestart) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::crash, seconds(1), seconds(3)));
  Chaos chaos(world_, workload_, plan);
  run(seconds(2));
  EXPECT_FALSE(world_.running(NodeId{1}));
  run(seconds(2));
  EXPECT_TRUE(world_.running(NodeId{1}));
  EXPECT_EQ(world_.generation(NodeId{1}), 2U);
  EXPECT_EQ(world_.report()[Count::crashes], 1U);
  EXPECT_EQ(world_.report()[Count::restarts], 1U);
}

TEST_F(ChaosTest, LinkFaultsAffectOnlyTheirGroupsUntilTheyEnd) {
  FaultPlan plan;
  for (const FaultKind kind :
       {FaultKind::zone_cut, FaultKind::reject, FaultKind::udp_blocked, FaultKind::latency_step}) {
    const Duration begin = seconds(plan.faults.size());
    plan.faults.push_back(fault(kind, begin, begin + milliseconds(900)));
    plan.faults.back().group_of_node = {0, 1, 2};
    plan.faults.back().amount = 2;
  }
  Chaos chaos(world_, workload_, plan);
  const Links& links = world_.links();
  Random random(1);
  run(milliseconds(500));
  EXPECT_EQ(links.action(b, a, LinkProtocol::tcp), LinkAction::drop);
  EXPECT_EQ(links.action(b, c, LinkProtocol::tcp), LinkAction::pass);
  EXPECT_EQ(links.action(c, a, LinkProtocol::udp), LinkAction::pass);
  run(seconds(1));
  EXPECT_EQ(links.action(a, b, LinkProtocol::tcp), LinkAction::reject);
  run(seconds(1));
  EXPECT_EQ(links.action(a, b, LinkProtocol::udp), LinkAction::drop);
  EXPECT_EQ(links.action(a, b, LinkProtocol::tcp), LinkAction::pass);
  run(seconds(1));
  EXPECT_GT(links.latency(a, b, random), seconds(1));
  run(seconds(1));
  EXPECT_LT(links.latency(a, b, random), milliseconds(2));
}

TEST_F(ChaosTest, MassFailureStopsAndRestartsItsGroup) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::mass_failure, seconds(1), seconds(3)));
  plan.faults[0].group_of_node = {1, 0, 1};
  Chaos chaos(world_, workload_, plan);
  run(seconds(2));
  EXPECT_FALSE(world_.running(a) || world_.running(c));
  EXPECT_TRUE(world_.running(b));
  run(seconds(2));
  EXPECT_TRUE(world_.running(a) && world_.running(c));
}

TEST_F(ChaosTest, EndFaultsRestoresNetworkAndNodes) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::loss, seconds(1), seconds(60)));
  plan.faults[0].amount = 0.3;
  plan.faults.push_back(fault(FaultKind::power_loss, seconds(1), seconds(60)));
  plan.faults.push_back(fault(FaultKind::one_way, seconds(1), seconds(60)));
  plan.faults.push_back(fault(FaultKind::pause, seconds(1), seconds(60)));
  plan.faults.back().node = NodeId{2};
  plan.faults.push_back(fault(FaultKind::stall, seconds(1), seconds(60)));
  plan.faults.back().node = NodeId{0};
  plan.faults.push_back(fault(FaultKind::partition, seconds(1), seconds(60)));
  plan.faults.back().group_of_node = {0, 1, 0};
  Chaos chaos(world_, workload_, plan);
  run(seconds(2));
  EXPECT_TRUE(world_.links().dark(NodeId{1}));
  EXPECT_TRUE(world_.paused(NodeId{2}));
  EXPECT_TRUE(world_.stalled(NodeId{0}));
  EXPECT_TRUE(world_.links().partitioned(NodeId{0}, NodeId{1}));
  chaos.end_faults();
  EXPECT_EQ(world_.network().conditions().loss, 0);
  for (const NodeId from : world_.all_nodes()) {
    EXPECT_TRUE(world_.running(from));
    EXPECT_FALSE(world_.paused(from));
    EXPECT_FALSE(world_.stalled(from));
    for (const NodeId to : world_.all_nodes()) EXPECT_TRUE(world_.links().open(from, to));
  }
  run(seconds(70));  // the scheduled ends must have no effect
  EXPECT_TRUE(world_.running(NodeId{1}));
  EXPECT_EQ(world_.generation(NodeId{1}), 2U);
}

TEST_F(ChaosTest, RecordsExpectedReceiversOfUserEvent) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::user_event, seconds(2), seconds(2)));
  plan.faults.push_back(fault(FaultKind::crash, seconds(1), seconds(10)));
  plan.faults.back().node = NodeId{2};
  Chaos chaos(world_, workload_, plan);
  run(seconds(3));
  ASSERT_EQ(chaos.sent_events().size(), 1U);
  EXPECT_EQ(chaos.sent_events()[0].sender, NodeId{1});
  EXPECT_EQ(chaos.sent_events()[0].generations, (std::vector<std::uint32_t>{1, 1, 0}));
}

TEST_F(ChaosTest, QueryReachesAllNodesAndEnds) {
  FaultPlan plan;
  plan.faults.push_back(fault(FaultKind::query, seconds(1), seconds(1)));
  Chaos chaos(world_, workload_, plan);
  const QueryChecker& queries = world_.checkers().queries();
  run(seconds(30));
  ASSERT_NE(queries.spec_of("chaos-query-0"), nullptr);
  EXPECT_TRUE(queries.is_over("chaos-query-0"));
  EXPECT_EQ(queries.received_by("chaos-query-0"), 3U);
}

TEST(Chaos, GeneratesEveryKindOfQuery) {
  bool unfiltered = false, by_names = false, by_tag = false, without_acks = false;
  std::set<std::uint8_t> relays;
  std::set<Duration> timeouts;
  Random random(3);
  for (int i = 0; i < 200; ++i) {
    Fault fault{.kind = FaultKind::query, .node = NodeId{1}, .other = NodeId{2}};
    fault.amount = random.unit();
    const QuerySpec spec = query_of(fault, 1);
    unfiltered |= spec.is_for(NodeId{0});
    by_names |= spec.is_for(NodeId{1}) && !spec.is_for(NodeId{0});
    by_tag |= spec.tagged == NodeId{2} && !spec.is_for(NodeId{1});
    without_acks |= !spec.want_acks;
    relays.insert(spec.relay_factor);
    timeouts.insert(spec.timeout);
  }
  EXPECT_TRUE(unfiltered && by_names && by_tag && without_acks);
  EXPECT_EQ(relays.size(), 4U);
  EXPECT_EQ(timeouts.size(), 4U);
}

}  // namespace
}  // namespace starling::sim
