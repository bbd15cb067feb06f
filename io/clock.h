// MonotonicClock: the source of every Instant, and the only clock in the layers below the agent.
#pragma once

#include <chrono>

#include "core/base/time.h"

namespace starling::io {

// Wraps std::chrono::steady_clock. Its time never decreases, and its epoch is the system boot.
class MonotonicClock {
 public:
  // Returns the current time. Thread-safe.
  static Instant now() {
    return Instant(
        std::chrono::duration_cast<Duration>(std::chrono::steady_clock::now().time_since_epoch()));
  }
};

}  // namespace starling::io
