// SlotPool: a fixed number of equal-sized buffers (slots) with a free list. Does not allocate after
// create().
//
// Owned by a transport. Not thread-safe.
#pragma once

#include <expected>
#include <string>
#include <vector>

#include "io/mapped_memory.h"
#include "wire/base/check.h"

namespace starling::io {

class SlotPool {
 public:
  struct Options {
    std::size_t slots = 0;       // number of buffers; must be greater than 0
    std::size_t slot_bytes = 0;  // size of each buffer
  };
  // Creates a pool with all slots free. Returns an error if the memory cannot be mapped.
  static std::expected<SlotPool, std::string> create(Options options) {
    // Three cache lines of padding make the slots start in different CPU cache sets. With a
    // power-of-two stride they would compete for a few sets.
    const std::size_t stride = (options.slot_bytes + 63) / 64 * 64 + 3 * 64;
    auto memory = MappedMemory::map({.bytes = stride * options.slots});
    if (!memory) return std::unexpected(std::move(memory.error()));
    SlotPool pool;
    pool.memory_ = std::move(*memory);
    pool.slot_bytes_ = options.slot_bytes;
    pool.stride_ = stride;
    pool.free_.reserve(options.slots);
    // The lowest slot is taken first, so that a lightly loaded node reuses the same few pages.
    for (std::size_t i = options.slots; i > 0; --i) pool.free_.push_back(i - 1);
    pool.slots_ = options.slots;
    return pool;
  }

  // Returns the number of free slots.
  std::size_t free() const { return free_.size(); }
  // Returns the total number of slots.
  std::size_t slots() const { return slots_; }
  // Returns the buffer of `slot`, which must be less than slots(). Valid as long as the pool.
  MutableBytes at(std::size_t slot) {
    DCHECK(slot < slots_);
    return memory_.bytes().subspan(slot * stride_, slot_bytes_);
  }
  // Removes a slot from the free list and returns its index. Requires free() > 0.
  std::size_t take() {
    CHECK(!free_.empty());
    const std::size_t slot = free_.back();
    free_.pop_back();
    return slot;
  }
  // Puts `slot`, which must have come from take(), back on the free list.
  void give(std::size_t slot) {
    CHECK(slot < slots_ && free_.size() < slots_);
    free_.push_back(slot);
  }

 private:
  SlotPool() = default;

  MappedMemory memory_;
  std::size_t slot_bytes_ = 0;
  std::size_t stride_ = 0;
  std::size_t slots_ = 0;
  std::vector<std::size_t> free_;
};

}  // namespace starling::io
