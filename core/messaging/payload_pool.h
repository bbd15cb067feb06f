// PayloadPool allocates a few large, short-lived blocks from one fixed region.
//
// It uses first fit, so that only the start of the region becomes resident while payloads are
// small. One shard allocates. The application's thread may release a block; see PayloadLoan.
#pragma once

#include "core/base/arena.h"

namespace starling {

struct PayloadBlock {
  MutableBytes bytes;
  std::uint32_t* active = nullptr;  // nonzero until the block is released; nullptr without a block

  explicit operator bool() const { return active != nullptr; }
  // Returns the block, if there is one, to its pool.
  void release();
};

class PayloadPool {
 public:
  struct Limits {
    std::size_t bytes = 0;
    std::uint32_t blocks_max = 0;
  };
  PayloadPool(Arena& arena, const Limits& limits);
  static std::size_t footprint(const Limits& limits);

  // Returns no block if a limit is reached. Takes time linear in the number of blocks in use.
  PayloadBlock reserve(std::size_t bytes);

 private:
  MutableBytes memory_;
  std::span<std::uint32_t> flags_;        // the targets of PayloadBlock::active
  std::span<std::uint32_t*> free_flags_;  // a stack of flags_used_ - count_ entries
  std::span<PayloadBlock> blocks_;        // count_ entries, in address order
  std::size_t count_ = 0, flags_used_ = 0;
};

}  // namespace starling
