// StepTracker: records when each engine reports each subject, that is, each member that a scenario
// step affects.
//
// The controller creates one tracker per step and shares it with all engines. Each report slot is
// written by one engine's thread only, so relaxed stores suffice. The controller reads the counts
// during the step and the slots after it. Memory: four bytes per engine and subject, plus one index
// per member of the swarm.
#pragma once

#include <atomic>
#include <vector>

#include "agent/base/histogram.h"
#include "core/serf/member_event.h"

namespace starling::agent::swarm {

class StepTracker {
 public:
  struct Setting {
    MemberEventKind expected{};  // the event that every engine must report for each subject
    std::uint32_t members = 0;   // upper bound on member numbers, exclusive
    std::uint32_t engines = 0;
    Instant start{};  // recorded times are relative to this instant
  };
  StepTracker(const Setting& setting, std::vector<std::uint32_t> subjects);

  const std::vector<std::uint32_t>& subjects() const { return subjects_; }

  // The engines' threads call the next three functions, which ignore members that are not subjects.
  // Records that the step was applied to the member, for example that it crashed or changed.
  void applied(std::uint32_t member, Instant now);
  // Records that an engine started to suspect the member.
  void suspected(std::uint32_t member, Instant now);
  // Records an engine's event for the member. Only the first event of the expected kind counts.
  void reported(std::uint32_t engine, std::uint32_t member, MemberEventKind kind, Instant now);

  // The number of subjects to which the step has been applied, and the number that `engine` has
  // reported. Any thread.
  std::uint32_t applied_count() const { return applied_count_.load(std::memory_order_relaxed); }
  std::uint32_t reported_count(std::uint32_t engine) const {
    return reported_count_[engine].load(std::memory_order_relaxed);
  }

  struct Result {
    Histogram suspicion;  // from the change to the first suspicion on any engine
    Histogram detection;  // from the change to the first report on any engine
    Histogram spread;     // from the first report to each other engine's report
    Histogram last;       // from the change to the last engine's report
    std::uint32_t applied = 0;
    std::uint32_t reported_by_all = 0;  // subjects that every required engine has reported
    std::uint32_t reported_by_none = 0;
  };
  // Computes the result. `required[i]` is true if engine i must report every subject. While engines
  // are still recording, the result covers the reports so far.
  Result result(const std::vector<bool>& required) const;

 private:
  // Microseconds since the start, plus one; 0 means not recorded. Saturates at 71 minutes.
  using Slot = std::atomic<std::uint32_t>;
  static constexpr std::uint32_t no_ordinal = 0xffff'ffff;
  std::uint32_t ordinal(std::uint32_t member) const {
    return member < ordinals_.size() ? ordinals_[member] : no_ordinal;
  }
  std::uint32_t since_start(Instant now) const;

  Setting setting_;
  std::vector<std::uint32_t> subjects_;
  std::vector<std::uint32_t> ordinals_;  // by member
  std::vector<Slot> applied_;            // by ordinal
  std::vector<Slot> suspected_;          // by ordinal: the earliest of all engines
  std::vector<Slot> reported_;           // by engine, then ordinal
  std::vector<Slot> reported_count_;     // by engine
  Slot applied_count_ = 0;
};

}  // namespace starling::agent::swarm
