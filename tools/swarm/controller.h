// SwarmController: controls a running swarm. It reads snapshots, sends commands to the engines and
// waits for conditions.
//
// Only the main thread uses it; the engines run on their own threads. All waiting goes through
// wait(), which updates the display and the timeline and checks for an interrupt. Every wait is
// limited by its own bound and by the timeout of the whole run.
#pragma once

#include <functional>

#include "core/base/rng.h"
#include "tools/swarm/engine_pool.h"
#include "tools/swarm/run_result.h"

namespace starling::agent::swarm {

class SwarmController {
 public:
  static constexpr Duration tick_interval = std::chrono::milliseconds(100);
  // Called on every tick. Returning false interrupts the run.
  using OnTick = std::function<bool(const RunStatus&)>;

  // All arguments must outlive the controller. The pool must already be running.
  SwarmController(const SwarmPlan& plan, Population& population, EnginePool& pool,
                  RunResult& result, OnTick on_tick);

  const SwarmPlan& plan() const { return plan_; }
  Population& population() { return population_; }
  NetworkFaults& faults() { return pool_.faults(); }
  EnginePool& pool() { return pool_; }
  Rng& rng() { return rng_; }
  RunResult& result() { return result_; }
  Duration elapsed() const;

  enum class WaitResult : std::uint8_t { done, timed_out, interrupted };
  struct Wait {
    std::string activity;
    Duration bound{};
    std::function<double()> progress = {};  // 0..1; if empty, the elapsed share of `bound`
  };
  // Ticks until `done` returns true. Times out when the bound or the run's timeout expires.
  WaitResult wait(const Wait& what, const std::function<bool()>& done);
  bool interrupted() const { return result_.interrupted; }

  // The engines' snapshots as of the last tick.
  std::span<const Snapshot> engines() const { return result_.engines; }
  Agreement agreement() const { return swarm::agreement(engines()); }
  // True if every running engine has published a snapshot since `since`, all views are equal, and
  // they have the expected number of live members.
  bool agreed_since(Instant since) const;
  // Waits until agreement has held for one probe interval, and for at least one second.
  WaitResult await_agreement(const std::string& activity, Duration bound);

  void submit(std::uint32_t engine, SwarmCommand command) {
    pool_.at(engine).submit(std::move(command));
  }
  void submit_all(const SwarmCommand& command);
  // Creates a StepTracker and installs it in all engines.
  std::shared_ptr<StepTracker> track(MemberEventKind expected, std::vector<std::uint32_t> subjects);
  // Removes the tracker from all engines.
  void untrack() {
    submit_all({.kind = SwarmCommand::Kind::track, .to = {}, .meta = {}, .tracker = {}});
  }

  // Returns true if the member is expected to be alive.
  bool living(std::uint32_t member) const { return living_[member]; }
  std::uint32_t living_count() const { return living_count_; }
  void remove_living(std::uint32_t member);
  // Samples `count` distinct live members, or all live members if there are fewer.
  std::vector<std::uint32_t> choose_living(std::uint32_t count);
  const std::vector<bool>& running() const { return running_; }
  void end_engine(std::uint32_t engine);

 private:
  bool tick();

  const SwarmPlan& plan_;
  Population& population_;
  EnginePool& pool_;
  RunResult& result_;
  OnTick on_tick_;
  Rng rng_;
  std::vector<bool> living_;
  std::vector<bool> running_;
  std::uint32_t living_count_;
  Instant begin_;
  RunStatus status_;
};

}  // namespace starling::agent::swarm
