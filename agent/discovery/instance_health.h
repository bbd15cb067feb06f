// InstanceHealth: the results of the checks of one service instance, and the state that peers see.
//
// The worst check decides, with Consul's thresholds. A removal is published at once. The instance
// returns, or changes its reason, at most once per damping_time, which bounds the gossip of a
// flapping check. A plain value without a clock.
#pragma once

#include "agent/config/services.h"

namespace starling::agent {

class InstanceHealth {
 public:
  static constexpr Duration damping_time = std::chrono::seconds(10);

  explicit InstanceHealth(const ServiceSpec& service);

  // Applies a new definition. A check keeps its status if one with the same id existed.
  void redefine(const ServiceSpec& service);
  // Records a result of service().checks[check]. `reason` is a short code such as "exit 2". Returns
  // whether the check's status or reason has changed.
  bool record(std::size_t check, CheckStatus status, const std::string& reason);
  // Makes all checks critical, because their results describe a process that has exited.
  void fail_all(const std::string& reason);
  // Updates state(). Returns the time of the next call if a change is damped, or Instant::max().
  Instant advance(Instant now);

  const ServiceSpec& service() const { return service_; }
  CheckStatus status(std::size_t check) const { return results_[check].status; }
  // Returns the state in the tag: "", "warning REASON" or "down REASON".
  const std::string& state() const { return state_; }

 private:
  struct Result {
    CheckStatus status;
    std::string reason = {};
    int successes = 0, failures = 0;  // consecutive; both are 0 before the first result
  };

  ServiceSpec service_;
  std::vector<Result> results_;
  std::string state_;
  bool was_available_ = false;
  Instant next_return_ = Instant::min(), next_reason_ = Instant::min();
};

}  // namespace starling::agent
