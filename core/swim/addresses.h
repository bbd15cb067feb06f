// Addresses: remembers one member per address, for callers that need distinct addresses.
//
// If one gateway hosts thousands of members beside a dozen ordinary nodes, a random sample contains
// only the gateway's members. This table stores each joining member under the hash of its address,
// replacing the previous entry, so an address has one entry however many members share it. Entries
// are hints: the reader must check the member's current row. Owned by one shard and used on its
// thread.
#pragma once

#include <array>
#include <span>

#include "core/base/hash.h"
#include "core/swim/slot.h"

namespace starling {

class Addresses {
 public:
  Addresses() { slots_.fill(no_slot); }

  void record(const Endpoint& at, Slot slot) {
    slots_[hash_bytes(at.address.bytes(), at.port) % slots_.size()] = slot;
  }
  // Unused entries are no_slot.
  std::span<const Slot> all() const { return slots_; }

 private:
  std::array<Slot, 256> slots_;  // large enough that 16 addresses have few collisions
};

}  // namespace starling
