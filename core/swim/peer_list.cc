#include "core/swim/peer_list.h"

namespace starling {

PeerList::PeerList(Arena& arena, std::uint32_t members_max)
    : slots_(arena.make<Slot>(members_max)) {}

std::size_t PeerList::footprint(std::uint32_t members_max) {
  Footprint sum;
  sum.make<Slot>(members_max);
  return sum.total();
}

void PeerList::insert(Rng& rng, Slot slot) {
  CHECK(size_ < slots_.size());
  const std::uint32_t position =
      next_position_size_ == size_ ? next_position_ : random_index(rng, size_);
  slots_[size_] = slot;
  std::swap(slots_[position], slots_[size_]);
  ++size_;
  next_position_ = random_index(rng, size_);
  next_position_size_ = size_;
  prefetch_to_write(&slots_[next_position_]);
}

void PeerList::erase(Slot slot) {
  const auto position = static_cast<std::uint32_t>(std::ranges::find(all(), slot) - all().begin());
  CHECK(position < size_);
  remove(position);
  unswept_ = std::min(unswept_, size_);
}

}  // namespace starling
