// Liveness and readiness of the agent, as reported by GET /healthz, GET /readyz and to systemd.
//
// Neither depends on other members. Otherwise a partition would restart every agent, and members
// that wait for each other would never become ready. Owned by the agent; control thread only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/time.h"

namespace starling::agent {

class Health {
 public:
  // The agent is unhealthy if the shards, queried every second, do not respond for this long.
  static constexpr Duration response_timeout = std::chrono::seconds(5);
  // The agent is not ready until its first join attempts finish, or until this much time has
  // passed.
  static constexpr Duration join_time_max = std::chrono::seconds(10);

  explicit Health(Instant now) : last_response_(now) {}

  void shards_responded(Instant now) { last_response_ = now; }
  void started(Instant now) { started_ = now; }
  void joins_tried() { joins_tried_ = true; }  // successfully or not
  void leaving() { leaving_ = true; }
  // Records that a limit keeps members out of the table, which makes the agent unready with
  // `error` as the reason. An empty string clears the condition.
  void set_limit_error(std::string error) { limit_error_ = std::move(error); }

  // Returns why the agent is unhealthy, or an empty string if it is healthy.
  std::string_view liveness_error(Instant now) const;
  // Returns why the agent is not ready, or an empty string. An unhealthy agent is never ready.
  std::string_view readiness_error(Instant now) const;

 private:
  Instant last_response_;
  std::optional<Instant> started_;
  std::string limit_error_;
  bool joins_tried_ = false, leaving_ = false;
};

}  // namespace starling::agent
