#include "core/coordinates/coordinate_cache.h"

#include <bit>

namespace starling {

namespace {
std::size_t index_size(std::uint32_t entries_max) {
  return std::bit_ceil(std::size_t{entries_max} * 2);
}
}  // namespace

CoordinateCache::CoordinateCache(Arena& arena, std::uint32_t entries_max, HashKey key)
    : key_(key),
      slots_(arena.make_zeroed<CacheSlot>(entries_max)),
      index_(arena.make_zeroed<Number>(index_size(entries_max))) {
  CHECK(entries_max > 0);
}

std::size_t CoordinateCache::footprint(std::uint32_t entries_max) {
  Footprint sum;
  sum.make_zeroed<CacheSlot>(entries_max);
  sum.make_zeroed<Number>(index_size(entries_max));
  return sum.total();
}

std::size_t CoordinateCache::position_of(NameHash hash) const {
  std::size_t position = home(hash);
  while (index_[position] != 0 && at(index_[position]).hash != hash) {
    position = (position + 1) & (index_.size() - 1);
  }
  return position;
}

const CoordinateCache::Entry* CoordinateCache::find(NameHash hash) const {
  const Number number = index_[position_of(hash)];
  return number == 0 ? nullptr : &at(number).entry;
}

CoordinateCache::Entry& CoordinateCache::touch(NameHash hash) {
  if (const Number known = index_[position_of(hash)]; known != 0) {
    unlink(known);
    link_newest(known);
    return at(known).entry;
  }
  if (size_ == slots_.size()) forget(at(oldest_).hash);
  Number number = free_;
  if (number != 0) {
    free_ = at(number).older;
  } else {
    number = ++touched_;
  }
  CacheSlot& slot = at(number);
  slot.hash = hash;
  slot.entry = Entry{};
  index_[position_of(hash)] = number;
  link_newest(number);
  ++size_;
  return slot.entry;
}

void CoordinateCache::forget(NameHash hash) {
  const std::size_t position = position_of(hash);
  const Number number = index_[position];
  if (number == 0) return;
  erase_position(position);
  unlink(number);
  at(number).older = free_;
  free_ = number;
  --size_;
}

// Backward-shift deletion: a later entry moves into the hole if its probe sequence passes the hole.
void CoordinateCache::erase_position(std::size_t hole) {
  const std::size_t mask = index_.size() - 1;
  for (std::size_t next = (hole + 1) & mask; index_[next] != 0; next = (next + 1) & mask) {
    const std::size_t ideal = home(at(index_[next]).hash);
    if (((next - ideal) & mask) < ((next - hole) & mask)) continue;
    index_[hole] = index_[next];
    hole = next;
  }
  index_[hole] = 0;
}

void CoordinateCache::unlink(Number number) {
  const CacheSlot& slot = at(number);
  (slot.older == 0 ? oldest_ : at(slot.older).newer) = slot.newer;
  (slot.newer == 0 ? newest_ : at(slot.newer).older) = slot.older;
}

void CoordinateCache::link_newest(Number number) {
  CacheSlot& slot = at(number);
  slot.older = newest_;
  slot.newer = 0;
  (newest_ == 0 ? oldest_ : at(newest_).newer) = number;
  newest_ = number;
}

}  // namespace starling
