#include "agent/base/histogram.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace starling::agent {
namespace {

// `half` is the number of buckets per power of two.
constexpr unsigned half_bits = 7;
constexpr std::uint64_t half = 1u << half_bits;
constexpr unsigned value_bits = 36;
constexpr std::size_t bucket_count = (value_bits - half_bits + 1) * half;

// A value below 2 * half has its own bucket. For larger values, the top eight bits select it.
std::size_t bucket_of(std::uint64_t us) {
  const auto bits = static_cast<unsigned>(std::bit_width(us));
  const unsigned shift = bits > half_bits + 1 ? bits - half_bits - 1 : 0;
  return static_cast<std::size_t>(shift * half + (us >> shift));
}

std::uint64_t end_of(std::size_t bucket) {
  if (bucket < 2 * half) return bucket;
  const std::uint64_t shift = bucket / half - 1;
  return ((bucket - shift * half + 1) << shift) - 1;
}

Duration from_us(std::uint64_t us) {
  return std::chrono::microseconds(us);
}

}  // namespace

Histogram::Histogram() : buckets_(bucket_count) {}

void Histogram::record(Duration value, std::uint64_t times) {
  if (times == 0) return;
  value = std::clamp(value, Duration::zero(), longest);
  const auto us = static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(value).count());
  buckets_[bucket_of(us)] += times;
  min_us_ = count_ == 0 ? us : std::min(min_us_, us);
  max_us_ = std::max(max_us_, us);
  count_ += times;
}

Duration Histogram::min() const {
  return from_us(min_us_);
}

Duration Histogram::max() const {
  return from_us(max_us_);
}

Duration Histogram::percentile(double share) const {
  if (count_ == 0) return Duration::zero();
  const double target_rank = std::ceil(std::clamp(share, 0.0, 1.0) * static_cast<double>(count_));
  const auto rank = std::max<std::uint64_t>(1, static_cast<std::uint64_t>(target_rank));
  std::uint64_t seen = 0;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    seen += buckets_[i];
    if (seen >= rank) return from_us(std::min(end_of(i), max_us_));
  }
  return max();
}

}  // namespace starling::agent
