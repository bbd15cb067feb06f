// Histogram: durations in log-linear buckets. Percentiles are accurate to 1 % at any magnitude.
//
// The layout is HdrHistogram's: each value below 256 us has its own bucket, and each higher power
// of two is divided into 128 equal buckets. Values are stored as whole microseconds and clamped to
// `longest`. A value type of 35 KiB; not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "core/base/time.h"

namespace starling::agent {

class Histogram {
 public:
  // 2^36 us is 19 hours, longer than any run.
  static constexpr Duration longest = std::chrono::microseconds((std::uint64_t{1} << 36) - 1);

  Histogram();

  // Records `value` `times` times. A negative duration counts as zero.
  void record(Duration value, std::uint64_t times = 1);

  std::uint64_t count() const { return count_; }
  // min() and max() return zero for an empty histogram.
  Duration min() const;
  Duration max() const;
  // Returns the upper bound of the bucket that holds the `share` (0..1) quantile, capped at max().
  Duration percentile(double share) const;

 private:
  std::vector<std::uint64_t> buckets_;
  std::uint64_t count_ = 0;
  std::uint64_t min_us_ = 0;
  std::uint64_t max_us_ = 0;
};

}  // namespace starling::agent
