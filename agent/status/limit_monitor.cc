#include "agent/status/limit_monitor.h"

#include <utility>

namespace starling::agent {

void LimitMonitor::check(Instant now, const starling::Stats& stats, LimitInputs inputs) {
  static_cast<Counters&>(inputs) = stats.counters;
  inputs.broadcasts_dropped = stats.broadcasts_dropped;
  const std::uint64_t comparisons = inputs.syncs_equal + inputs.syncs_converged +
                                    inputs.syncs_differing + inputs.push_pulls_succeeded;
  const bool full = stats.members_alive >= members_max_;
  const bool lacked_space = std::exchange(was_full_, full) || full;
  // With failed peers, this agent may be cut off, and the refused members may be alive.
  // Reaping the failed peers does not end the isolation.
  const bool has_peers = stats.members_alive != stats.hosted_alive;
  isolated_ = !has_peers && (isolated_ || stats.members_failed > 0);
  const bool alone = !has_peers && !isolated_;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const LimitRow& row = limit_table()[i];
    State& state = states_[i];
    const Log::LimitCount reported = log_.limit_count(row.name);
    const std::uint64_t total = row.counter != nullptr ? inputs.*row.counter : reported.times;
    const bool reached = std::exchange(state.total, total) < total;
    if (reached) state.unready = row.unready;
    if (reached || lacked_space) {
      state.comparisons = comparisons;
    } else if (state.unready && (alone || comparisons > state.comparisons)) {
      state.unready = false;
      log_.info("agent: Limit cleared: limit={}", row.name);
    }
    if (now < state.next_warning || (total == state.logged && !state.unready)) continue;
    state.next_warning = now + warning_interval;
    log_.warn("agent: Limit reached: limit={} count={}{}{} policy=\"{}\"; {}{}", row.name,
              total - std::exchange(state.logged, total), reported.detail.empty() ? "" : " ",
              reported.detail, row.policy, row.option.empty() ? "reduce the load" : "raise ",
              row.option);
  }
}

std::string LimitMonitor::error() const {
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const LimitRow& row = limit_table()[i];
    if (states_[i].unready)
      return fmt::format("limit reached: limit={}; raise {}", row.name, row.option);
  }
  return {};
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
