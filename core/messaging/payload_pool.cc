#include "core/messaging/payload_pool.h"

#include <atomic>

namespace starling {

void PayloadBlock::release() {
  // Pairs with the acquire load in PayloadPool::reserve().
  if (active != nullptr) std::atomic_ref(*active).store(0, std::memory_order_release);
  *this = {};
}

PayloadPool::PayloadPool(Arena& arena, const Limits& limits)
    : memory_(arena.bytes(limits.bytes)),
      flags_(arena.make<std::uint32_t>(limits.blocks_max)),
      free_flags_(arena.make<std::uint32_t*>(limits.blocks_max)),
      blocks_(arena.make_zeroed<PayloadBlock>(limits.blocks_max)) {}

std::size_t PayloadPool::footprint(const Limits& limits) {
  Footprint need;
  need.bytes(limits.bytes);
  need.make<std::uint32_t>(limits.blocks_max);
  need.make<std::uint32_t*>(limits.blocks_max);
  need.make_zeroed<PayloadBlock>(limits.blocks_max);
  return need.total();
}

PayloadBlock PayloadPool::reserve(std::size_t bytes) {
  std::size_t kept = 0, free_count = flags_used_ - count_;
  for (const PayloadBlock& block : blocks_.first(count_)) {
    // Pairs with the release stores in PayloadBlock::release() and EventReader.
    if (std::atomic_ref(*block.active).load(std::memory_order_acquire) != 0) {
      blocks_[kept++] = block;
    } else {
      free_flags_[free_count++] = block.active;
    }
  }
  count_ = kept;
  if (count_ == blocks_.size()) return {};

  std::size_t index = 0, start = 0;
  for (; index < count_; ++index) {
    const auto next = static_cast<std::size_t>(blocks_[index].bytes.data() - memory_.data());
    if (next - start >= bytes) break;
    start = next + blocks_[index].bytes.size();
  }
  if (memory_.size() - start < bytes) return {};

  for (std::size_t i = count_++; i > index; --i) blocks_[i] = blocks_[i - 1];
  std::uint32_t* const active =
      free_count > 0 ? free_flags_[free_count - 1] : &flags_[flags_used_++];
  *active = 1;
  return blocks_[index] = {memory_.subspan(start, bytes), active};
}

}  // namespace starling
