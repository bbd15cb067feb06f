// Test fixture: a real swarm of a few engines with short intervals.
#pragma once

#include <gtest/gtest.h>

#include "agent/swarm/bootstrap.h"
#include "agent/swarm/controller.h"
#include "agent/swarm/swarm.h"
#include "core/swim/scaling.h"
#include "io/clock.h"

namespace starling::agent::swarm {

inline SwarmOptions small_options(std::string_view acts = "") {
  SwarmOptions options;
  options.members = 60;
  options.engines = 3;
  options.threads = 2;
  // Long enough for a machine that is busy with other tests.
  options.probe_interval = std::chrono::milliseconds(200);
  auto parsed = parse_scenario(acts);
  EXPECT_TRUE(parsed) << acts;
  options.acts = std::move(*parsed);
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
    controller_.emplace(plan_, population_, *pool_, result_, [this](const Picture& picture) {
      last_doing_ = picture.doing;
      ++ticks_;
      look_for_silence(picture.result->engines);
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
  const std::string& last_doing() const { return last_doing_; }
  // True if an engine or the controller got no CPU time for so long that other engines may
  // correctly have declared its members dead.
  bool stood_still() const { return stood_still_; }

 private:
  void look_for_silence(const std::vector<Snapshot>& engines) {
    const SwimOptions& swim = plan_.swim;
    const Instant now = io::MonotonicClock::now();
    const Instant late =
        now -
        suspicion_timeout(swim.suspicion_mult, population_.members(), swim.probe_interval) / 2;
    const auto silent_since = [&](Instant last) { return last != Instant{} && last < late; };
    stood_still_ = stood_still_ || silent_since(std::exchange(last_tick_, now));
    for (const Snapshot& engine : engines) {
      stood_still_ = stood_still_ || (!engine.ended && silent_since(engine.at));
    }
  }

  SwarmPlan plan_;
  Population population_;
  std::unique_ptr<EnginePool> pool_;
  RunResult result_;
  bool interrupt_ = false;
  unsigned ticks_ = 0;
  std::string last_doing_;
  Instant last_tick_{};
  bool stood_still_ = false;
  std::optional<SwarmController> controller_;
};

// Creates and bootstraps `swarm`. Retries if a stall on a busy machine invalidated the result.
inline Bootstrap build_up_undisturbed(std::optional<SmallSwarm>& swarm,
                                      const SwarmOptions& options) {
  Bootstrap built;
  for (int tries = 0; tries < 5; ++tries) {
    swarm.emplace(options);
    built = build_up(swarm->controller());
    if (!swarm->stood_still()) break;
  }
  return built;
}

}  // namespace starling::agent::swarm
