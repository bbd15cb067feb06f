// ClusterTime: the time that the members of a cluster share; see concepts/time.
#pragma once

#include <chrono>
#include <cstdint>

namespace starling {

// Two clocks agree if they differ by at most this much.
inline constexpr std::chrono::microseconds clock_tolerance = std::chrono::seconds(2);

// A clock before 2026, as on a host without a battery, is evidently unset.
inline constexpr std::uint64_t set_clock_us_min = 1'767'225'600'000'000;

struct ClusterTime {
  std::uint64_t us = 0;    // microseconds since 1970
  bool confirmed = false;  // the node has live peers, and most of their clocks show this time
};

}  // namespace starling
