// Budget: a time limit for one Shard::poll(), measured by a clock that the caller supplies.
//
// The shard reads the clock after each step. There are five kinds of step: a command, a batch of
// messages from other shards, a datagram, a timer and a few KiB of a stream. Even if the budget is
// spent, a poll runs the first pending step of each kind. A flood of datagrams therefore cannot
// starve timers, however small the budget is.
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
