// Test fixture: a real swarm of a few engines with short intervals.
#pragma once

#include <gtest/gtest.h>

#include "core/swim/scaling.h"
#include "io/clock.h"
#include "tools/swarm/bootstrap.h"
#include "tools/swarm/controller.h"
#include "tools/swarm/swarm.h"

namespace starling::agent::swarm {

inline SwarmOptions small_options(std::string_view steps = "") {
  SwarmOptions options;
  options.members = 60;
  options.engines = 3;
  options.threads = 2;
  // Long enough for a machine that is busy with other tests.
  options.probe_interval = std::chrono::milliseconds(200);
  auto parsed = parse_scenario(steps);
  EXPECT_TRUE(parsed) << steps;
  options.steps = std::move(*parsed);
  return options;
}

// All swarms use the same addresses, so retry while another swarm on this machine holds them.
inline std::expected<std::unique_ptr<EnginePool>, std::string> create_pool(
    const SwarmPlan& plan, const Population& population) {
  const auto create = [&] {
    return EnginePool::create(plan.options, plan.swim, plan.serf, plan.threads, population);
  };
  auto pool = create();
  // Each attempt takes one second.
  for (int tries = 1; tries < 60 && !pool && pool.error().ends_with("in use"); ++tries) {
    pool = create();
  }
  return pool;
}

class SmallSwarm {
 public:
  explicit SmallSwarm(const SwarmOptions& options)
      : plan_(make_plan(options, 2)), population_(options.members, options.engines) {
    auto pool = create_pool(plan_, population_);
    EXPECT_TRUE(pool) << pool.error();
    pool_ = std::move(*pool);
    EXPECT_EQ(pool_->start(), std::nullopt);
    controller_.emplace(plan_, population_, *pool_, result_, [this](const RunStatus& status) {
      last_activity_ = status.activity;
      ++ticks_;
      detect_stall(status.result->engines);
      return !interrupt_;
    });
  }

  SwarmController& controller() { return *controller_; }
  RunResult& result() { return result_; }
  EnginePool& pool() { return *pool_; }
  Population& population() { return population_; }
  const SwarmPlan& plan() const { return plan_; }
  void interrupt() { interrupt_ = true; }
  unsigned ticks() const { return ticks_; }
  const std::string& last_activity() const { return last_activity_; }
  // True if an engine or the controller got no CPU time for so long that other engines may
  // correctly have declared its members dead.
  bool stalled() const { return stalled_; }

 private:
  void detect_stall(const std::vector<Snapshot>& engines) {
    const SwimOptions& swim = plan_.swim;
    const Instant now = io::MonotonicClock::now();
    const Instant late =
        now -
        suspicion_timeout(swim.suspicion_mult, population_.members(), swim.probe_interval) / 2;
    const auto silent_since = [&](Instant last) { return last != Instant{} && last < late; };
    stalled_ = stalled_ || silent_since(std::exchange(last_tick_, now));
    for (const Snapshot& engine : engines) {
      stalled_ = stalled_ || (!engine.ended && silent_since(engine.at));
    }
  }

  SwarmPlan plan_;
  Population population_;
  std::unique_ptr<EnginePool> pool_;
  RunResult result_;
  bool interrupt_ = false;
  unsigned ticks_ = 0;
  std::string last_activity_;
  Instant last_tick_{};
  bool stalled_ = false;
  std::optional<SwarmController> controller_;
};

// Creates and bootstraps `swarm`. Retries if a stall on a busy machine invalidated the result.
inline Bootstrap bootstrap_without_stall(std::optional<SmallSwarm>& swarm,
                                         const SwarmOptions& options) {
  Bootstrap built;
  for (int tries = 0; tries < 5; ++tries) {
    swarm.emplace(options);
    built = bootstrap(swarm->controller());
    if (!swarm->stalled()) break;
  }
  return built;
}

}  // namespace starling::agent::swarm
