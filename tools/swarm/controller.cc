#include "tools/swarm/controller.h"

#include <algorithm>
#include <thread>

#include "io/clock.h"

namespace starling::agent::swarm {

SwarmController::SwarmController(const SwarmPlan& plan, Population& population, EnginePool& pool,
                                 RunResult& result, OnTick on_tick)
    : plan_(plan),
      population_(population),
      pool_(pool),
      result_(result),
      on_tick_(std::move(on_tick)),
      rng_(plan.options.seed ^ 0x7374'6167'6500),
      living_(population.members(), true),
      running_(population.engines(), true),
      living_count_(population.members()),
      begin_(io::MonotonicClock::now()) {
  status_.result = &result_;
  result_.engines.resize(pool.size());
}

Duration SwarmController::elapsed() const {
  return io::MonotonicClock::now() - begin_;
}

bool SwarmController::tick() {
  for (std::uint32_t i = 0; i < pool_.size(); ++i) result_.engines[i] = pool_.at(i).snapshot();
  const Instant now = io::MonotonicClock::now();
  result_.timeline.take(now, result_.engines, process_usage());
  result_.took = status_.elapsed = now - begin_;
  if (!on_tick_(status_)) result_.interrupted = true;
  return !result_.interrupted;
}

SwarmController::WaitResult SwarmController::wait(const Wait& what,
                                                  const std::function<bool()>& done) {
  if (interrupted()) return WaitResult::interrupted;
  const Instant began = io::MonotonicClock::now();
  status_.activity = what.activity;
  while (true) {
    const Duration waited = io::MonotonicClock::now() - began;
    status_.progress =
        what.progress ? what.progress()
                      : static_cast<double>(waited.count()) /
                            static_cast<double>(std::max<Duration::rep>(1, what.bound.count()));
    status_.progress = std::clamp(status_.progress, 0.0, 1.0);
    if (!tick()) return WaitResult::interrupted;
    if (done()) return WaitResult::done;
    if (waited >= what.bound || elapsed() >= plan_.timeout) return WaitResult::timed_out;
    std::this_thread::sleep_for(tick_interval);
  }
}

bool SwarmController::agreed_since(Instant since) const {
  const Agreement now = agreement();
  return now.agreed() && now.oldest >= since && now.alive == living_count_;
}

SwarmController::WaitResult SwarmController::await_agreement(const std::string& activity,
                                                             Duration bound) {
  const Duration stable_time =
      std::max<Duration>(plan_.swim.probe_interval, std::chrono::seconds(1));
  Instant began = io::MonotonicClock::now();
  Instant agreed = Instant::max();
  const auto holds = [&] {
    const Instant now = io::MonotonicClock::now();
    if (!agreed_since(began)) {
      agreed = Instant::max();
      return false;
    }
    agreed = std::min(agreed, now);
    return now - agreed >= stable_time;
  };
  return wait({.activity = activity,
               .bound = bound + stable_time,
               .progress =
                   [&] {
                     const Agreement now = agreement();
                     return static_cast<double>(now.holders) / std::max(1u, now.engines);
                   }},
              holds);
}

void SwarmController::submit_all(const SwarmCommand& command) {
  for (std::uint32_t i = 0; i < pool_.size(); ++i) pool_.at(i).submit(command);
}

std::shared_ptr<StepTracker> SwarmController::track(MemberEventKind expected,
                                                    std::vector<std::uint32_t> subjects) {
  auto made =
      std::make_shared<StepTracker>(StepTracker::Setting{.expected = expected,
                                                         .members = population_.members(),
                                                         .engines = population_.engines(),
                                                         .start = io::MonotonicClock::now()},
                                    std::move(subjects));
  submit_all({.kind = SwarmCommand::Kind::track, .tracker = made});
  return made;
}

void SwarmController::remove_living(std::uint32_t member) {
  if (!living_[member]) return;
  living_[member] = false;
  --living_count_;
}

std::vector<std::uint32_t> SwarmController::choose_living(std::uint32_t count) {
  std::vector<std::uint32_t> candidates;
  candidates.reserve(living_count_);
  for (std::uint32_t member = 0; member < population_.members(); ++member) {
    if (living_[member]) candidates.push_back(member);
  }
  rng_.shuffle(std::span(candidates));
  candidates.resize(std::min<std::size_t>(count, candidates.size()));
  return candidates;
}

void SwarmController::end_engine(std::uint32_t engine) {
  running_[engine] = false;
  for (std::uint32_t member = population_.first_of(engine);
       member < population_.first_of(engine + 1); ++member) {
    remove_living(member);
  }
  submit(engine, {.kind = SwarmCommand::Kind::end});
}

}  // namespace starling::agent::swarm
