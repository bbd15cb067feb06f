// Serf's logical clock: orders intents, user events and queries without a wall clock.
//
// protocol/serf section 3. A value owned by whoever stamps and receives one kind of message; one
// thread. A node has three: member, event and query.
//
// A time that says it is billions of messages ahead is not believed. Otherwise one message could
// move all clocks to the end of time, after which there is no news any more: Go's clocks start over
// there, and what they count from zero would be too old for everybody else. A node that joins a
// cluster takes its time over whatever it is, or those that come new to one whose clocks were
// pushed ahead step by step would believe nobody.
#pragma once

#include <algorithm>

#include "wire/base/types.h"

namespace starling {

class LamportClock {
 public:
  // How far ahead of a clock a time may be. As many messages as this lead to the end of time.
  static constexpr std::uint64_t leap_max = std::uint64_t{1} << 32;
  // The latest clock that a joining node takes over: far from the end.
  static constexpr LamportTime joined_max{std::uint64_t{1} << 62};

  constexpr LamportClock() = default;
  constexpr explicit LamportClock(LamportTime start) : now_(start) {}

  constexpr LamportTime time() const { return now_; }

  // Whether a time seen elsewhere can be true. What is stamped with one that cannot is not news.
  constexpr bool believes(LamportTime seen) const {
    return seen <= now_ || to_number(seen) - to_number(now_) <= leap_max;
  }

  // One step on; the new value.
  constexpr LamportTime increment() {
    now_ = LamportTime{to_number(now_) + 1};
    return now_;
  }

  // A time seen elsewhere: the clock goes past it, if it can be true. An equal time counts as news.
  // The largest time of all has nothing past it.
  constexpr void witness(LamportTime seen) {
    if (seen < now_ || !believes(seen)) return;
    now_ = to_number(seen) == UINT64_MAX ? seen : LamportTime{to_number(seen) + 1};
  }

  // Push/pull carries the sender's clock, which is one past what it has seen. Zero says nothing.
  constexpr void witness_clock(LamportTime remote) {
    if (to_number(remote) > 0) witness(LamportTime{to_number(remote) - 1});
  }

  // The clock of a cluster that we join, or of another shard of this node.
  constexpr void join_clock(LamportTime remote) {
    if (remote <= joined_max) now_ = std::max(now_, remote);
  }

 private:
  LamportTime now_{};
};

}  // namespace starling
