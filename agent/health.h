// Whether this agent works and may be given work, for those who restart it or send it something:
// GET /healthz and /readyz, and systemd.
//
// Never depends on other members: else a partition would have everybody restarted, and members that
// wait for each other would never be ready. Owned by the agent, control thread only.
#pragma once

#include <optional>
#include <string_view>

#include "core/base/time.h"

namespace starling::agent {

class Health {
 public:
  // The shards are asked every second.
  static constexpr Duration answer_time_max = std::chrono::seconds(5);
  // For how long the first tries to find others may keep the agent from being ready.
  static constexpr Duration join_time_max = std::chrono::seconds(10);

  explicit Health(Instant now) : answered_(now) {}

  void shards_answered(Instant now) { answered_ = now; }
  void started(Instant now) { started_ = now; }
  void joins_tried() { joins_tried_ = true; }  // whether or not they reached anybody
  void leaving() { leaving_ = true; }

  // What is wrong, in words; empty: the agent works.
  std::string_view sickness(Instant now) const;
  // The same, and what keeps it from taking part; empty: it is ready.
  std::string_view unreadiness(Instant now) const;

 private:
  Instant answered_;
  std::optional<Instant> started_;
  bool joins_tried_ = false, leaving_ = false;
};

}  // namespace starling::agent
