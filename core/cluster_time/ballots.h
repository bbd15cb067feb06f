// The rules of a vote on the cluster time; see concepts/time. Pure functions.
//
// The own clocks of the members decide, so the result keeps no trace of a clock that has been
// corrected. Without a majority among them, the median of the cluster times keeps the members
// together (Doerr, Goldberg, Minder, Sauerwald and Scheideler 2011).
#pragma once

#include <optional>
#include <span>

#include "core/state/cluster_clock.h"

namespace starling {

inline constexpr std::size_t time_voters_max = 31;

// What one host reports.
struct Ballot {
  std::optional<TimeLead> wall;  // nullopt if its clock is evidently unset
  TimeLead cluster{};
  // Between two hosts, the one with peers prevails, and then the one that has run longer.
  bool has_peers = false;
  std::uint32_t uptime_s = 0;
};

struct Electorate {
  std::span<const Ballot> ballots;  // this node's, then at most time_voters_max of peers
  std::size_t silent = 0;           // hosts that were asked and have not responded
  bool sampled = false;             // further hosts share the time of this node, or may
};

// Returns the time that a majority of the clocks show: two thirds of a sample, or else more than
// half. Further responses cannot reverse the result.
std::optional<TimeLead> majority_of_clocks(const Electorate& electorate);

// Returns the median of the cluster times, or nullopt unless most hosts have responded. Between the
// two middle times of an even number, it is the nearest to this node's.
std::optional<TimeLead> median_of_times(const Electorate& electorate);

constexpr bool clocks_agree(TimeLead one, TimeLead other) {
  return std::chrono::abs(one - other) <= clock_tolerance;
}

}  // namespace starling
