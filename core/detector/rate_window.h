// RateWindow counts the datagrams sent during the last second.
//
// A token bucket that permits a burst of B and a rate of R allows B + R datagrams in one second. A
// sliding window allows the whole limit as a burst and still never exceeds it. Owned by one shard.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "core/base/time.h"

namespace starling {

class RateWindow {
 public:
  void add(Instant now, std::uint32_t datagrams) {
    advance(now);
    counts_[static_cast<std::size_t>(current_ % slices)] += datagrams;
    total_ += datagrams;
  }
  // Returns the datagrams of the last second, and of at most one slice before it.
  std::uint32_t total(Instant now) {
    advance(now);
    return total_;
  }

 private:
  static constexpr Duration slice = std::chrono::milliseconds(50);
  static constexpr std::uint64_t slices = std::chrono::seconds(1) / slice + 1;

  void advance(Instant now) {
    const auto target = static_cast<std::uint64_t>(now.time_since_epoch() / slice);
    if (target <= current_) return;
    for (std::uint64_t next = std::max(current_ + 1, target - std::min(target, slices - 1));
         next <= target; ++next) {
      total_ -= counts_[next % slices];
      counts_[next % slices] = 0;
    }
    current_ = target;
  }

  std::array<std::uint32_t, slices> counts_{};
  std::uint64_t current_ = 0;
  std::uint32_t total_ = 0;
};

}  // namespace starling
