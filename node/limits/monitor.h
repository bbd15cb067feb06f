// LimitMonitor turns the counts of limit_table() into warnings, incidents and metrics.
// Control thread only.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "node/incidents/incident.h"
#include "node/limits/table.h"

namespace starling::node {

class LimitMonitor {
 public:
  static constexpr Duration warning_interval = std::chrono::minutes(1);  // per limit

  // Returns the warnings that are due. Call every second or two. The engine's totals in `inputs`
  // are replaced with those of `stats`. The warning of the limit `lasting`, from
  // node::Node::reached_limit(), is repeated.
  std::vector<std::string> check(Instant now, const starling::Stats& stats, LimitInputs inputs,
                                 const LimitCounts& counts, std::string_view lasting = {});
  // Returns an incident for each limit, other than `lasting`, that was reached within the last
  // warning_interval.
  std::vector<incidents::Incident> reached(Instant now, std::string_view lasting) const;
  // Returns the count of each limit by name, as of the last check.
  std::map<std::string_view, std::uint64_t> totals() const;

 private:
  struct State {
    std::uint64_t total = 0, logged = 0;
    Instant next_warning = Instant::min();
  };

  std::vector<State> states_ = std::vector<State>(limit_table().size());
};

}  // namespace starling::node
