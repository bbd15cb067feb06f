#include "node/order/block_cache.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace starling::order {

namespace {

struct BlockClass {
  std::size_t index = 0, bytes = 0;
};

// Sizes advance by 16 bytes, and from 256 bytes on in eight steps per doubling.
constexpr BlockClass block_class(std::size_t bytes) {
  const std::size_t last = std::max<std::size_t>(bytes, 1) - 1;
  const auto shift = static_cast<unsigned>(std::bit_width(last | 255) - 4);
  return {std::size_t{8} * (shift - 4) + (last >> shift), ((last >> shift) + 1) << shift};
}

}  // namespace

BlockCache::~BlockCache() {
  static_assert(block_class(block_bytes_max).index < std::tuple_size_v<decltype(lists_)>);
  for (Block*& list : lists_) {
    while (list != nullptr) ::operator delete(pop(list));
  }
}

BlockCache::Block* BlockCache::pop(Block*& list) {
  kept_bytes_ -= list->bytes;
  return std::exchange(list, list->next);
}

void* BlockCache::do_allocate(std::size_t bytes, std::size_t) {
  if (bytes > block_bytes_max) return ::operator new(bytes);
  const BlockClass size = block_class(bytes);
  return lists_[size.index] != nullptr ? pop(lists_[size.index]) : ::operator new(size.bytes);
}

void BlockCache::do_deallocate(void* memory, std::size_t bytes, std::size_t) {
  if (bytes > block_bytes_max) return ::operator delete(memory);
  const BlockClass size = block_class(bytes);
  lists_[size.index] = new (memory) Block{lists_[size.index], size.bytes};
  // The lists take turns, so that sizes that are no longer used make room.
  for (kept_bytes_ += size.bytes; kept_bytes_ > kept_bytes_max;) {
    if (++evicted_ == lists_.size()) evicted_ = 0;
    if (lists_[evicted_] != nullptr) ::operator delete(pop(lists_[evicted_]));
  }
}

}  // namespace starling::order
