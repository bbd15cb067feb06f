#include "core/stream/block_queue.h"

#include <cstring>
#include <utility>

namespace starling {

BlockPool::BlockPool(Arena& arena, std::size_t bytes)
    : blocks_(arena.make_zeroed<Block>(round_up(bytes, Block::capacity) / Block::capacity)),
      memory_(arena.pages(capacity_bytes())) {}

std::size_t BlockPool::footprint(std::size_t bytes) {
  Footprint need;
  need.make_zeroed<Block>(round_up(bytes, Block::capacity) / Block::capacity);
  need.pages(round_up(bytes, Block::capacity));
  return need.total();
}

MutableBytes BlockPool::take_idle_memory(std::size_t bytes_min) {
  if (used_ > 0 || touched_ * Block::capacity <= bytes_min) return {};
  free_ = nullptr;
  return memory_.first(std::exchange(touched_, 0) * Block::capacity);
}

Block* BlockPool::take() {
  if (used_ == blocks_.size()) return nullptr;
  ++used_;
  Block* const block = free_ != nullptr ? std::exchange(free_, free_->next) : &blocks_[touched_++];
  const auto index = static_cast<std::size_t>(block - blocks_.data());
  *block = {memory_.subspan(index * Block::capacity, 0), Block::capacity, nullptr};
  return block;
}

void BlockPool::put_back(Block& first, Block& last, std::size_t count) {
  last.next = std::exchange(free_, &first);
  used_ -= count;
}

void BlockQueue::link(Block& first, Block& last, std::size_t count) {
  (blocks_ == 0 ? first_ : last_->next) = &first;
  last_ = &last;
  blocks_ += count;
}

void BlockQueue::push(Bytes bytes) {
  while (!bytes.empty() && !overflowed_) {
    if (blocks_ == 0 || last_->space == 0) {
      Block* const block = pool_->take();
      overflowed_ = block == nullptr;
      if (block == nullptr) return;
      link(*block, *block, 1);
    }
    const std::size_t count = std::min(bytes.size(), last_->space);
    last_->bytes = {last_->bytes.data(), last_->bytes.size() + count};
    last_->space -= count;
    std::memcpy(last_->bytes.last(count).data(), bytes.data(), count);
    size_ += count;
    bytes = bytes.subspan(count);
  }
}

void BlockQueue::splice(BlockQueue& other) {
  overflowed_ |= other.overflowed_;
  size_ += other.size_;
  if (other.blocks_ > 0) link(*other.first_, *other.last_, std::exchange(other.blocks_, 0));
  other.clear();
}

void BlockQueue::pop(std::size_t bytes) {
  if (bytes == 0) return;
  CHECK(bytes <= front().size());
  size_ -= bytes;
  first_->bytes = first_->bytes.subspan(bytes);
  if (!first_->bytes.empty()) return;
  Block& block = *std::exchange(first_, first_->next);
  --blocks_;
  pool_->put_back(block, block, 1);
}

void BlockQueue::clear() {
  if (blocks_ > 0) pool_->put_back(*first_, *last_, blocks_);
  first_ = last_ = nullptr;
  size_ = blocks_ = 0;
  overflowed_ = false;
}

}  // namespace starling
