// Addresses: a member of each address, for who wants to ask many places and not many members.
//
// The problem: where one gateway hosts thousands beside a dozen ordinary members, members drawn by
// chance are all the gateway's. The idea: whoever joins is noted under a hash of its address and
// takes the place of who was there, so an address has one place however many live at it. A hint:
// the reader looks at what the row holds now. Owned by one shard, used by its thread.
#pragma once

#include <array>
#include <span>

#include "core/base/hash.h"
#include "core/swim/slot.h"

namespace starling {

class Addresses {
 public:
  Addresses() { slots_.fill(no_slot); }

  void note(const Endpoint& at, Slot slot) {
    slots_[hash_bytes(at.address.bytes(), at.port) % slots_.size()] = slot;
  }
  // no_slot where nobody was noted.
  std::span<const Slot> all() const { return slots_; }

 private:
  std::array<Slot, 256> slots_;  // of sixteen addresses two seldom meet
};

}  // namespace starling
