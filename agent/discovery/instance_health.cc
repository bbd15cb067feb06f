#include "agent/discovery/instance_health.h"

#include <algorithm>

namespace starling::agent {

InstanceHealth::InstanceHealth(const ServiceSpec& service) : state_(initial_state(service)) {
  redefine(service);
}

void InstanceHealth::redefine(const ServiceSpec& service) {
  std::vector<Result> results;
  for (const CheckSpec& check : service.checks) {
    const auto index = static_cast<std::size_t>(
        std::ranges::find(service_.checks, check.id, &CheckSpec::id) - service_.checks.begin());
    const bool known = index < results_.size() && service_.checks[index].kind == check.kind;
    results.push_back(known ? results_[index] : Result{check.initial});
  }
  results_ = std::move(results);
  service_ = service;
}

bool InstanceHealth::record(std::size_t check, CheckStatus status, const std::string& reason) {
  const CheckSpec& limits = service_.checks[check];
  Result& result = results_[check];
  const bool first = result.successes + result.failures == 0;
  const bool failed = status == CheckStatus::critical;
  result.successes = failed ? 0 : std::min(result.successes + 1, check_threshold_max);
  result.failures = failed ? std::min(result.failures + 1, check_threshold_max) : 0;
  if (!first && !failed && result.successes < limits.success_before_passing) return false;
  if (!first && failed && result.failures < limits.failures_before_critical) {
    if (limits.failures_before_warning == 0 || result.failures < limits.failures_before_warning)
      return false;
    status = std::max(result.status, CheckStatus::warning);
  }
  const std::string before = state_text(result.status, result.reason);
  result.status = status;
  result.reason = reason;
  return state_text(status, reason) != before;
}

void InstanceHealth::fail_all(const std::string& reason) {
  std::ranges::fill(results_, Result{CheckStatus::critical, reason});
}

Instant InstanceHealth::advance(Instant now) {
  const auto worst = std::ranges::max_element(results_, {}, &Result::status);
  const std::string wanted = results_.empty() ? "" : state_text(worst->status, worst->reason);
  if (wanted == state_) return Instant::max();
  const bool available = is_available_state(state_);
  const bool crosses = available != is_available_state(wanted);
  was_available_ |= available;
  if (!crosses || (!available && was_available_)) {
    Instant& allowed = crosses ? next_return_ : next_reason_;
    if (now < allowed) return allowed;
    allowed = now + damping_time;
  }
  state_ = wanted;
  return Instant::max();
}

}  // namespace starling::agent
