#include "node/limits/monitor.h"

#include <utility>

#include "node/member/base/format.h"

namespace starling::node {

std::vector<std::string> LimitMonitor::check(Instant now, const starling::Stats& stats,
                                             LimitInputs inputs, const LimitCounts& counts,
                                             std::string_view lasting) {
  static_cast<Counters&>(inputs) = stats.counters;
  inputs.broadcasts_dropped = stats.broadcasts_dropped;
  std::vector<std::string> warnings;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const LimitRow& row = limit_table()[i];
    State& state = states_[i];
    const LimitCount reported = counts.contains(row.name) ? counts.at(row.name) : LimitCount();
    const std::uint64_t total = state.total =
        row.counter != nullptr ? inputs.*row.counter : reported.times;
    if (now < state.next_warning || (total == state.logged && row.name != lasting)) continue;
    state.next_warning = now + warning_interval;
    warnings.push_back(
        member::format_text("agent: Limit reached: limit={} count={}{}{} policy=\"{}\"; {}{}",
                            row.name, total - std::exchange(state.logged, total),
                            reported.detail.empty() ? "" : " ", reported.detail, row.policy,
                            row.option.empty() ? "reduce the load" : "raise ", row.option));
  }
  return warnings;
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
    all.push_back(make_incident(
        incidents::Kind::limit, row.name,
        member::format_text("{}; {}{}", row.policy,
                            row.option.empty() ? "reduce the load" : "raise ", row.option)));
  }
  return all;
}

std::map<std::string_view, std::uint64_t> LimitMonitor::totals() const {
  std::map<std::string_view, std::uint64_t> all;
  for (std::size_t i = 0; i < states_.size(); ++i) all[limit_table()[i].name] = states_[i].total;
  return all;
}

}  // namespace starling::node
