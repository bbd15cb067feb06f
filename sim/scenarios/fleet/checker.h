// FleetChecker judges what the agents of a fleet report to their applications.
//
// Invariants:
// - An agent's engine lists only members of its own cell.
// - No agent reports a running member as failed, unless a partition has separated the two within
//   one cluster.
// - No process delivers an event twice, or an event that was not sent.
//
// Its memory is linear in the number of agents. Single-threaded.
#pragma once

#include <string>
#include <vector>

#include "core/api/events.h"
#include "sim/scenarios/fleet/layout.h"

namespace starling::sim {

class FleetChecker {
 public:
  static constexpr std::size_t kept_max = 10;

  explicit FleetChecker(const FleetLayout& layout) : layout_(layout), down_(layout.agents()) {}

  // Allows or forbids reports that `agent` has failed.
  void set_down(std::size_t agent, bool down) { down_[agent] = down; }
  // Sets the zone that a partition separates from the others, if any.
  void set_isolated_zone(std::optional<std::size_t> zone) { isolated_zone_ = zone; }
  // A new process may receive earlier events again.
  void on_start(std::size_t agent);

  // Judge a member event of the observer's engine, and one of its fleet-wide view.
  void on_member(std::size_t observer, const events::Member& event);
  void on_remote_member(std::size_t observer, const events::Member& event);

  // Registers a new event and returns the payload to send.
  std::string add_event();
  void on_delivery(std::size_t agent, std::string_view payload);
  // Returns the number of agents that have delivered the latest event. Requires add_event().
  std::size_t delivered() const { return events_.back().count; }

  std::size_t false_failures() const { return false_failures_; }
  std::size_t violations() const { return violations_; }
  // Describes the first kept_max violations.
  const std::vector<std::string>& kept() const { return kept_; }

 private:
  struct SentEvent {
    std::string payload;
    std::vector<bool> delivered;
    std::size_t count = 0;
  };
  void check_status(std::size_t observer, std::size_t subject, const events::Member& event);
  void add(std::string_view rule, std::size_t observer, std::string_view subject);

  FleetLayout layout_;
  std::vector<bool> down_;
  std::optional<std::size_t> isolated_zone_;
  std::vector<SentEvent> events_;
  std::size_t false_failures_ = 0, violations_ = 0;
  std::vector<std::string> kept_;
};

}  // namespace starling::sim
