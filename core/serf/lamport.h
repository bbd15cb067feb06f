// Serf's Lamport clock (Lamport 1978), which orders intents, user events and queries.
//
// protocol/serf section 3. A node has three clocks: member, event and query. Each is a value owned
// by the code that sends and receives that kind of message. Not thread-safe.
//
// A time more than leap_max ahead of the clock is implausible and is ignored. Otherwise a single
// message could push all clocks to the maximum, after which no message would count as new: Serf's
// clocks wrap around there, and other members would reject the small times as too old. A joining
// node adopts the cluster's time without this check. With the check, it would reject all messages
// in a cluster whose clocks had been pushed far ahead step by step.
#pragma once

#include <algorithm>

#include "wire/base/types.h"

namespace starling {

class LamportClock {
 public:
  // How far a plausible time may be ahead of the clock. An overflow takes 2^32 jumps of this size.
  static constexpr std::uint64_t leap_max = std::uint64_t{1} << 32;
  // The highest clock that a joining node adopts; far below the overflow.
  static constexpr LamportTime joined_max{std::uint64_t{1} << 62};

  constexpr LamportClock() = default;
  constexpr explicit LamportClock(LamportTime start) : now_(start) {}

  constexpr LamportTime time() const { return now_; }

  // Returns true if a received time is at most leap_max ahead. Callers drop a message otherwise.
  constexpr bool is_plausible(LamportTime seen) const {
    return seen <= now_ || to_number(seen) - to_number(now_) <= leap_max;
  }

  // Advances the clock by one and returns the new value.
  constexpr LamportTime increment() {
    now_ = LamportTime{to_number(now_) + 1};
    return now_;
  }

  // Moves the clock past `seen` if `seen` is plausible and not behind the clock. Saturates at the
  // maximum.
  constexpr void witness(LamportTime seen) {
    if (seen < now_ || !is_plausible(seen)) return;
    now_ = to_number(seen) == UINT64_MAX ? seen : LamportTime{to_number(seen) + 1};
  }

  // Witnesses a peer's clock from a push/pull, which is one past the peer's last seen time. Ignores
  // zero.
  constexpr void witness_clock(LamportTime remote) {
    if (to_number(remote) > 0) witness(LamportTime{to_number(remote) - 1});
  }

  // Adopts the clock of the cluster being joined, or of another shard of this node.
  constexpr void join_clock(LamportTime remote) {
    if (remote <= joined_max) now_ = std::max(now_, remote);
  }

 private:
  LamportTime now_{};
};

}  // namespace starling
