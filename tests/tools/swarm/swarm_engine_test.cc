#include "tools/swarm/swarm_engine.h"

#include <gtest/gtest.h>

#include "io/memory/network.h"
#include "tools/swarm/engine_plan.h"

namespace starling::agent::swarm {
namespace {

using std::chrono::milliseconds;

// Two engines on one memory network, polled by the test under a virtual clock.
class SwarmEngineTest : public testing::Test {
 protected:
  SwarmEngineTest() : population_(20, 2) {
    SwarmOptions options;
    options.members = 20;
    options.engines = 2;
    const SwimOptions swim = swim_options(Profile::lan, milliseconds(100), options.size());
    const SerfOptions serf = serf_options(Profile::lan, milliseconds(100));
    for (std::uint32_t index = 0; index < 2; ++index) {
      const EngineOptions engine = engine_options(options, swim, serf, index);
      auto transport = network_.open(transport_options(options, engine));
      EXPECT_TRUE(transport);
      auto made = SwarmEngine::create(engine, std::move(*transport), population_, index, now_);
      EXPECT_TRUE(made) << made.error();
      engines_.push_back(std::move(*made));
    }
  }
  void run(Duration length) {
    for (const Instant end = now_ + length; now_ < end; now_ += milliseconds(1)) {
      for (const auto& engine : engines_) engine->poll(now_);
    }
  }

  Instant now_ = Instant{} + std::chrono::hours(1);
  Population population_;
  io::MemoryNetwork network_;
  std::vector<std::unique_ptr<SwarmEngine>> engines_;
};

TEST_F(SwarmEngineTest, AddsAllHostedMembers) {
  run(milliseconds(500));
  for (const auto& engine : engines_) {
    const Snapshot snapshot = engine->snapshot();
    EXPECT_TRUE(snapshot.populated);
    EXPECT_EQ(snapshot.stats.hosted, 10u);
    EXPECT_EQ(snapshot.stats.members_alive, 10u);
    EXPECT_EQ(snapshot.commands_rejected, 0u) << snapshot.last_error;
  }
}

TEST_F(SwarmEngineTest, JoinsAndExecutesCommands) {
  run(milliseconds(50));
  engines_[0]->submit({.kind = SwarmCommand::Kind::join, .to = engine_endpoint(1)});
  run(milliseconds(1'000));
  EXPECT_EQ(engines_[0]->snapshot().joins_done, 1u);
  EXPECT_EQ(engines_[0]->snapshot().stats.members_alive, 20u);

  auto tracker = std::make_shared<StepTracker>(
      StepTracker::Setting{
          .expected = MemberEventKind::update, .members = 20, .engines = 2, .start = now_},
      std::vector<std::uint32_t>{3});
  for (const auto& engine : engines_) {
    engine->submit({.kind = SwarmCommand::Kind::track, .tracker = tracker});
  }
  engines_[0]->submit(
      {.kind = SwarmCommand::Kind::set_meta, .member = 3, .meta = "\xff\x81\xa1g\xa1x"});
  run(milliseconds(1'000));
  EXPECT_EQ(tracker->applied_count(), 1u);
  EXPECT_EQ(tracker->reported_count(1), 1u);

  engines_[0]->submit({.kind = SwarmCommand::Kind::abandon, .member = 4});
  engines_[0]->submit({.kind = SwarmCommand::Kind::leave, .member = 5});
  run(milliseconds(500));
  EXPECT_EQ(engines_[0]->snapshot().commands_rejected, 0u);
  engines_[0]->submit({.kind = SwarmCommand::Kind::abandon, .member = 4});  // no longer hosted
  run(milliseconds(500));
  EXPECT_EQ(engines_[0]->snapshot().commands_rejected, 1u);
  EXPECT_FALSE(engines_[0]->snapshot().last_error.empty());
}

TEST_F(SwarmEngineTest, FailedJoinIsCounted) {
  run(milliseconds(50));
  engines_[0]->submit({.kind = SwarmCommand::Kind::join, .to = engine_endpoint(7)});
  run(milliseconds(500));
  EXPECT_EQ(engines_[0]->snapshot().joins_failed, 1u);
}

TEST_F(SwarmEngineTest, StoppedEngineReleasesItsAddress) {
  run(milliseconds(300));
  auto tracker = std::make_shared<StepTracker>(
      StepTracker::Setting{.expected = MemberEventKind::failed, .members = 20, .engines = 2},
      std::vector<std::uint32_t>{10, 11});
  engines_[1]->submit({.kind = SwarmCommand::Kind::track, .tracker = tracker});
  engines_[1]->submit({.kind = SwarmCommand::Kind::end});
  run(milliseconds(300));
  EXPECT_TRUE(engines_[1]->snapshot().ended);
  EXPECT_EQ(tracker->applied_count(), 2u);
  EXPECT_EQ(engines_[1]->poll(now_).next_due, Instant::max());
  // The stopped engine's address can be bound again.
  io::TransportOptions options;
  options.bind = engine_endpoint(1);
  EXPECT_TRUE(network_.open(options));
}

}  // namespace
}  // namespace starling::agent::swarm
