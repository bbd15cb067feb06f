// Time types for protocol code, based on a clock that cannot be read.
//
// Time enters the core only as an `Instant now` argument. The caller reads the real or virtual
// clock.
#pragma once

#include <chrono>

namespace starling {

// A clock without now(). Protocol code can store and compare instants but cannot read the time.
struct Monotonic {
  using duration = std::chrono::nanoseconds;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<Monotonic>;
  static constexpr bool is_steady = true;
};
using Duration = Monotonic::duration;
using Instant = Monotonic::time_point;

}  // namespace starling
