// Budget: the time that one turn of a shard may take, by a clock of the caller's.
//
// The shard has no clock, so it asks after each step: a command, a helping of mail, a datagram, a
// timer. Once the time is up it begins no further step, but for the first of each kind: so a flood
// of datagrams starves no timer, however small the budget is. A value; the shard's thread.
#pragma once

#include <cstdint>

namespace starling {

struct Budget {
  std::uint64_t (*clock)(void* context) = nullptr;  // in any unit; nullptr: there is always time
  void* context = nullptr;
  std::uint64_t until = 0;

  bool spent() const { return clock != nullptr && clock(context) >= until; }
};

}  // namespace starling
