// Backoff: capped exponential backoff for retry delays and retransmission timeouts.
//
// The caller stores the retry count or the previous delay, and adds any jitter. Durations must not
// be negative. No result overflows or exceeds `max`, even if `first` does.
#pragma once

#include <algorithm>
#include <cstdint>

#include "core/base/time.h"

namespace starling {

struct Backoff {
  Duration first{};
  Duration max = Duration::max();

  // Returns `first`, doubled `doublings` times.
  constexpr Duration delay(std::uint32_t doublings) const {
    const std::uint32_t shift = std::min(doublings, 63u);
    return first.count() > (max.count() >> shift) ? max : Duration(first.count() << shift);
  }

  // Returns twice `previous`, and at least `first`. Pass zero before the first retry.
  constexpr Duration after(Duration previous) const {
    return previous > max / 2 ? max : std::min(std::max(2 * previous, first), max);
  }
};

}  // namespace starling
