#include "agent/status/limit_monitor.h"

#include <utility>

namespace starling::agent {

void LimitMonitor::check(Instant now, const starling::Stats& stats, LimitInputs inputs,
                         std::string_view lasting) {
  static_cast<Counters&>(inputs) = stats.counters;
  inputs.broadcasts_dropped = stats.broadcasts_dropped;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const LimitRow& row = limit_table()[i];
    State& state = states_[i];
    const Log::LimitCount reported = log_.limit_count(row.name);
    const std::uint64_t total = state.total =
        row.counter != nullptr ? inputs.*row.counter : reported.times;
    if (now < state.next_warning || (total == state.logged && row.name != lasting)) continue;
    state.next_warning = now + warning_interval;
    log_.warn("agent: Limit reached: limit={} count={}{}{} policy=\"{}\"; {}{}", row.name,
              total - std::exchange(state.logged, total), reported.detail.empty() ? "" : " ",
              reported.detail, row.policy, row.option.empty() ? "reduce the load" : "raise ",
              row.option);
  }
}

std::vector<incidents::Incident> LimitMonitor::reached(Instant now,
                                                       std::string_view lasting) const {
  std::vector<incidents::Incident> all;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const LimitRow& row = limit_table()[i];
    // The node reports a failing disk itself.
    if (now >= states_[i].next_warning || row.name == lasting ||
        row.counter == &LimitInputs::storage_errors)
      continue;
    all.push_back(
        make_incident(incidents::Kind::limit, row.name,
                      fmt::format("{}; {}{}", row.policy,
                                  row.option.empty() ? "reduce the load" : "raise ", row.option)));
  }
  return all;
}

std::string LimitMonitor::metrics() const {
  std::string page =
      "# HELP starling_limit_reached_total Items dropped, evicted or refused at each limit.\n"
      "# TYPE starling_limit_reached_total counter\n";
  for (std::size_t i = 0; i < states_.size(); ++i) {
    page += fmt::format("starling_limit_reached_total{{limit=\"{}\"}} {}\n", limit_table()[i].name,
                        states_[i].total);
  }
  return page;
}

}  // namespace starling::agent
