// Recent engine statistics: the last two readings, and one point every ten seconds for six hours.
//
// Lets the HTTP server report statistics without querying a shard. The 2160 points take 100 KB.
// Owned by Servers; control thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "agent/base/member_names.h"
#include "core/api/counters.h"
#include "core/base/time.h"
#include "node/member/base/callback_list.h"

namespace starling::agent {

class StatsHistory {
 public:
  static constexpr Duration point_interval = std::chrono::seconds(10);
  static constexpr std::size_t points_max = 2160;

  struct Reading {
    Instant at{};
    starling::Stats stats;
  };
  struct Point {
    std::uint32_t alive = 0, leaving = 0, left = 0, failed = 0, suspicions = 0;
    std::uint32_t queue_age_ms = 0;             // maximum over all queues
    std::uint64_t bytes_in = 0, bytes_out = 0;  // since the previous point
  };

  // Records a reading. Called about once per second.
  void add(Instant now, const starling::Stats& stats);

  const std::optional<Reading>& last() const { return last_; }
  const std::optional<Reading>& before() const { return before_; }
  const std::deque<Point>& points() const { return points_; }  // oldest first
  Instant last_point_at() const { return last_point_.at; }
  CallbackList<const Reading&>& updates() { return updates_; }

 private:
  std::optional<Reading> last_, before_;
  Reading last_point_;
  std::deque<Point> points_;
  CallbackList<const Reading&> updates_;
};

}  // namespace starling::agent
