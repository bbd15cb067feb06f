// EventTally: counts the events of one engine and forwards them to the current StepTracker.
//
// A SwarmEngine owns the tally and calls it on its thread for every event. To keep that cheap, the
// tally identifies members by the number in their name.
#pragma once

#include <memory>

#include "core/api/events.h"
#include "core/api/options.h"
#include "tools/swarm/population.h"
#include "tools/swarm/step_tracker.h"

namespace starling::agent::swarm {

struct EventCounts {
  std::uint64_t events = 0;
  std::uint64_t failed = 0;
  std::uint64_t false_failures = 0;   // failures of members that no step affected
  std::uint64_t suspected = 0;        // suspicions started
  std::uint64_t unknown_members = 0;  // events about names outside the population; indicates a bug
};

class EventTally {
 public:
  // The trace kinds that the engine must emit for the tally.
  static constexpr TraceSet traces = trace_bit(TraceKind::suspect_started);

  EventTally(const Population& population, std::uint32_t engine)
      : population_(&population), engine_(engine) {}

  // Sets the tracker that also records later events; nullptr removes it.
  void set_tracker(std::shared_ptr<StepTracker> tracker) { tracker_ = std::move(tracker); }
  StepTracker* tracker() { return tracker_.get(); }

  // Handles member events, user events and suspicion traces. Ignores all other events.
  void on_event(const Event& event);
  const EventCounts& event_counts() const { return event_counts_; }

 private:
  void on_user_event(Instant at, std::string_view name);
  void on_member(Instant at, const events::Member& event, std::uint32_t member);

  const Population* population_;
  std::uint32_t engine_;
  std::shared_ptr<StepTracker> tracker_;
  EventCounts event_counts_;
};

}  // namespace starling::agent::swarm
