// BlockCache: a memory resource that keeps freed heap blocks for reuse, so that a steady flow of
// events needs no allocation. Unlike std::pmr's pools, it returns the memory of a burst.
//
// Supports the alignment of operator new. Must outlive its blocks. Single-threaded.
#pragma once

#include <array>
#include <memory_resource>

namespace starling::order {

class BlockCache final : public std::pmr::memory_resource {
 public:
  // A larger block is not kept, because filling it costs far more than allocating it.
  static constexpr std::size_t block_bytes_max = 32u << 10;
  // As much as the publications that may be pending.
  static constexpr std::size_t kept_bytes_max = 4u << 20;

  BlockCache() = default;
  ~BlockCache() override;
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  std::size_t kept_bytes() const { return kept_bytes_; }

 private:
  struct Block {
    Block* next = nullptr;
    std::size_t bytes = 0;
  };

  void* do_allocate(std::size_t bytes, std::size_t alignment) override;
  void do_deallocate(void* memory, std::size_t bytes, std::size_t alignment) override;
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }
  Block* pop(Block*& list);

  std::array<Block*, 80> lists_{};  // by size class
  std::size_t kept_bytes_ = 0;
  std::size_t evicted_ = 0;  // the list that gave up a block last
};

}  // namespace starling::order
