// LimitMonitor turns the counts of limit_table() into warnings, metrics and a readiness error.
// Control thread only.
#pragma once

#include <string>
#include <vector>

#include "agent/base/log/log.h"
#include "agent/status/limit_table.h"
#include "core/base/time.h"

namespace starling::agent {

class LimitMonitor {
 public:
  static constexpr Duration warning_interval = std::chrono::minutes(1);  // per limit

  // `log` must outlive the monitor.
  LimitMonitor(Log& log, std::uint32_t members_max) : log_(log), members_max_(members_max) {}

  // Logs the warnings that are due. Call once per second. The engine's totals in `inputs` are
  // replaced with those of `stats`.
  void check(Instant now, const starling::Stats& stats, LimitInputs inputs);
  // Returns the reason why the member list is wrong, or an empty string. It lasts until the table
  // has space and a later comparison with a peer has reached no limit, or all peers have left.
  std::string error() const;
  // Returns the series for /metrics, as of the last check.
  std::string metrics() const;

 private:
  struct State {
    std::uint64_t total = 0, logged = 0;
    Instant next_warning = Instant::min();
    bool unready = false;
    std::uint64_t comparisons = 0;  // completed when the table last lacked space
  };

  Log& log_;
  const std::uint32_t members_max_;
  bool was_full_ = false;
  bool isolated_ = false;  // peers have failed, and none has been alive since
  std::vector<State> states_ = std::vector<State>(limit_table().size());
};

}  // namespace starling::agent
