// Budget: a time limit for one Shard::poll(), measured by a clock that the caller supplies.
//
// The shard reads the clock after each step: a command, a batch of shard messages, a datagram or a
// timer. Once the budget is spent, only the first step of each kind still runs. A flood of
// datagrams therefore cannot starve timers, however small the budget is.
#pragma once

#include <cstdint>

namespace starling {

struct Budget {
  // Returns the current time in any unit. Called on the shard's thread. nullptr means no limit.
  std::uint64_t (*clock)(void* context) = nullptr;
  // Passed to `clock`. Not owned; must stay valid during the poll.
  void* context = nullptr;
  // The value of `clock` at which the budget is spent.
  std::uint64_t until = 0;

  // Reads the clock and returns whether the limit has been reached.
  bool spent() const { return clock != nullptr && clock(context) >= until; }
};

}  // namespace starling
