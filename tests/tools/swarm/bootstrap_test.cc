#include "tools/swarm/bootstrap.h"

#include "tests/tools/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

TEST(Bootstrap, EveryEngineLearnsAllMembers) {
  for (const std::uint32_t engines : {2u, 3u, 5u, 8u}) {
    SwarmOptions options = small_options();
    options.engines = engines;
    std::optional<SmallSwarm> swarm;
    const Bootstrap built = bootstrap_without_stall(swarm, options);
    EXPECT_TRUE(built.converged) << engines << ": " << built.error;
    EXPECT_GE(built.exchanges, engines - 1);
    EXPECT_LE(built.populated, built.joined);
    EXPECT_LE(built.joined, built.took);
    EXPECT_LE(built.took, built.bound);
    for (const Snapshot& engine : swarm->controller().engines()) {
      EXPECT_EQ(engine.stats.members_alive, 60u);
      EXPECT_EQ(engine.event_counts.unknown_members, 0u);
    }
  }
}

TEST(Bootstrap, PartitionPreventsConvergenceAndReportsError) {
  Bootstrap built;
  // A busy machine may need the longer timeout to reach a failed exchange.
  for (const int seconds : {4, 60}) {
    SwarmOptions options = small_options();
    options.timeout = std::chrono::seconds(seconds);
    SmallSwarm swarm(options);
    swarm.controller().faults().split(1);  // isolates engine 0
    built = bootstrap(swarm.controller());
    if (built.exchanges_failed > 0) break;
  }
  EXPECT_FALSE(built.converged);
  EXPECT_NE(built.error.find("% of all members"), std::string::npos) << built.error;
  EXPECT_GT(built.exchanges_failed, 0u);
}

TEST(Bootstrap, StopsWhenInterrupted) {
  SmallSwarm swarm(small_options());
  swarm.interrupt();
  EXPECT_FALSE(bootstrap(swarm.controller()).converged);
}

}  // namespace
}  // namespace starling::agent::swarm
