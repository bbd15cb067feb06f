#include "tools/swarm/engine_pool.h"

#include "tests/tools/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

class Transports : public testing::TestWithParam<SwarmTransport> {};

TEST_P(Transports, EnginesStartAndAddHostedMembers) {
  SwarmOptions options = small_options();
  options.transport = GetParam();
  SmallSwarm swarm(options);
  EXPECT_EQ(swarm.pool().transport_name(), to_text(GetParam()));
  EXPECT_EQ(swarm.controller().wait({"populate", std::chrono::minutes(1)},
                                    [&] {
                                      return std::ranges::all_of(
                                          swarm.controller().engines(),
                                          [](const Snapshot& engine) { return engine.populated; });
                                    }),
            SwarmController::WaitResult::done);
  swarm.pool().stop();
  swarm.pool().stop();  // stop() is idempotent
}
INSTANTIATE_TEST_SUITE_P(EnginePool, Transports,
                         testing::Values(SwarmTransport::memory, SwarmTransport::sockets),
                         [](const auto& each) { return std::string(to_text(each.param)); });

TEST(EnginePool, CreateErrorNamesFailedEngine) {
  SwarmOptions options = small_options();
  options.transport = SwarmTransport::sockets;
  const SwarmPlan plan = make_plan(options, 2);
  const Population population(options.members, options.engines);
  const auto first = create_pool(plan, population);
  ASSERT_TRUE(first) << first.error();
  const auto second = EnginePool::create(options, plan.swim, plan.serf, 1, population);
  ASSERT_FALSE(second);
  EXPECT_TRUE(second.error().starts_with("engine 0: ")) << second.error();
}

}  // namespace
}  // namespace starling::agent::swarm
