#include "agent/status/stats_history.h"

#include <algorithm>
#include <utility>

namespace starling::agent {

void StatsHistory::add(Instant now, const starling::Stats& stats) {
  before_ = std::exchange(last_, Reading{.at = now, .stats = stats});
  if (points_.empty() || now - last_point_.at >= point_interval) {
    if (points_.size() == points_max) points_.pop_front();
    const Counters &counters = stats.counters, &then = last_point_.stats.counters;
    points_.push_back({.alive = stats.members_alive - stats.members_leaving,
                       .leaving = stats.members_leaving,
                       .left = stats.members_left,
                       .failed = stats.members_failed,
                       .suspicions = stats.suspicions,
                       .queue_age_ms = std::max({stats.membership_age_ms, stats.intent_age_ms,
                                                 stats.event_age_ms, stats.query_age_ms}),
                       .bytes_in = counters.bytes_in - then.bytes_in,
                       .bytes_out = counters.bytes_out - then.bytes_out});
    last_point_ = *last_;
  }
  updates_.notify(*last_);
}

}  // namespace starling::agent
