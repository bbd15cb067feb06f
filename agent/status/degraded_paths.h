// The degraded paths from this agent to the members that it observes, for `top`, the web page and
// the metrics.
//
// Fed by engine traces and member events. Traces may be dropped, so a path expires when the engine
// has not reported it for three report intervals. Owned by MemberHistory; control thread only.
//
// Holds at most paths_max paths. Reports of further paths are counted and dropped; the engine
// repeats them, so such a path enters the table after another has left it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "core/api/detection.h"
#include "core/api/events.h"
#include "node/member/log/trace_log.h"

namespace starling::agent {

struct DegradedPath {
  std::string member;
  PathState state = PathState::healthy;
  Duration detect_in_effect{};  // zero if only SWIM detects a failure
  Endpoint relay;               // set only if the path is indirect
  Instant since{};              // when the path stopped being healthy
  Instant reported_at{};        // the time of the last trace
};

class DegradedPaths {
 public:
  // An agent usually observes three members. The bound also limits the series of a metric.
  static constexpr std::size_t paths_max = 64;
  static constexpr Duration expiry = 3 * path_report_interval;

  // Applies a path_degraded trace. Returns true if the path is new or its state has changed.
  bool report(Instant at, const events::Trace& trace);
  // Removes the path to `member`. Returns true if the table held it.
  bool remove(std::string_view member);

  // Returns the paths that have not expired, sorted by member name.
  std::vector<DegradedPath> list(Instant now) const;
  // Returns the number of reports dropped because the table was full.
  std::uint64_t reports_dropped() const { return reports_dropped_; }

 private:
  std::map<std::string, DegradedPath, std::less<>> paths_;
  std::uint64_t reports_dropped_ = 0;
};

// Describes a state for an operator, e.g. "the member acks only pings over TCP".
std::string_view path_description(PathState state);

}  // namespace starling::agent
