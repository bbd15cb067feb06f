// BlockPool and BlockQueue: the buffers of a shard's streams, as lists of equal blocks.
//
// A queue takes blocks as bytes arrive and returns them as bytes leave. A peer therefore cannot
// reserve memory by announcing a size, and the pool does not fragment. Used on one thread. No
// operation takes longer for a longer queue.
#pragma once

#include "core/base/arena.h"

namespace starling {

struct Block {
  static constexpr std::size_t capacity = 16 << 10;
  MutableBytes bytes;  // the part in use; never empty
  std::size_t space;   // unused bytes after it
  Block* next;
};

class BlockPool {
 public:
  // Rounds `bytes` up to whole blocks. The memory need not be zeroed.
  BlockPool(Arena& arena, std::size_t bytes);
  static std::size_t footprint(std::size_t bytes);

  std::size_t capacity_bytes() const { return blocks_.size() * Block::capacity; }
  std::size_t free_bytes() const { return (blocks_.size() - used_) * Block::capacity; }
  bool unused() const { return used_ == 0; }
  // If no block is in use, and more than `bytes_min` have been, returns that memory once. The
  // caller may zero it, and with a `bytes_min` of 0 also the rest of the pool's footprint.
  MutableBytes take_idle_memory(std::size_t bytes_min);

 private:
  friend class BlockQueue;
  // Returns nullptr if all blocks are in use.
  Block* take();
  void put_back(Block& first, Block& last, std::size_t count);

  std::span<Block> blocks_;
  MutableBytes memory_;
  Block* free_ = nullptr;  // among the first `touched_` blocks
  std::size_t touched_ = 0, used_ = 0;
};

// A FIFO of bytes. The destructor does not return its blocks.
class BlockQueue {
 public:
  explicit BlockQueue(BlockPool& pool) : pool_(&pool) {}
  BlockQueue(const BlockQueue&) = delete;
  BlockQueue& operator=(const BlockQueue&) = delete;

  // Appends a copy. If the pool is exhausted, overflowed() is true until clear().
  void push(Bytes bytes);
  // Moves all of `other`, which has the same pool, to the end of this queue without copying.
  void splice(BlockQueue& other);
  // Removes `bytes`, at most front().size(). They stay readable until a queue of the pool grows.
  void pop(std::size_t bytes);
  void clear();

  // Returns the bytes of the first block, up to `bytes_max`.
  MutableBytes front(std::size_t bytes_max = Block::capacity) const {
    return empty() ? MutableBytes()
                   : first_->bytes.first(std::min(first_->bytes.size(), bytes_max));
  }
  const Block* first_block() const { return first_; }
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  bool overflowed() const { return overflowed_; }

 private:
  void link(Block& first, Block& last, std::size_t count);

  BlockPool* pool_;
  Block *first_ = nullptr, *last_ = nullptr;
  std::size_t size_ = 0, blocks_ = 0;
  bool overflowed_ = false;
};

}  // namespace starling
