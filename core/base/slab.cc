#include "core/base/slab.h"

#include <bit>
#include <cstring>

#include "core/base/short_bytes.h"
#include "wire/base/check.h"

namespace starling {
namespace {

// 16, 24, 32, 48, 64, 96, ... 65536.
constexpr std::size_t class_bytes(std::size_t size_class) {
  return (size_class % 2 == 0 ? std::size_t{16} : std::size_t{24}) << (size_class / 2);
}
static_assert(class_bytes(Slab::classes - 1) == 65536);

// Returns the smallest size class that holds `block_bytes`.
constexpr std::size_t class_for(std::size_t block_bytes) {
  if (block_bytes <= class_bytes(0)) return 0;
  const auto halves = static_cast<std::size_t>(std::bit_width(block_bytes - 1)) - 5;
  return 2 * halves + (block_bytes <= class_bytes(2 * halves + 1) ? 1 : 2);
}
static_assert(class_for(1) == 0 && class_for(16) == 0 && class_for(17) == 1 && class_for(24) == 1);
static_assert(class_for(25) == 2 && class_for(32) == 2 && class_for(33) == 3 && class_for(49) == 4);
static_assert(class_for(65535) == 24 && class_for(65536) == 24 && class_for(49152) == 23);

}  // namespace

Slab::Slab(Arena& arena, std::size_t bytes)
    // The first unit is never allocated, because reference zero means none.
    : memory_(arena.bytes(bytes + unit_bytes)), carved_bytes_(unit_bytes) {
  CHECK(memory_.size() / unit_bytes <= 0xffff'ffff);
}

std::size_t Slab::footprint(std::size_t bytes) {
  Footprint sum;
  sum.bytes(bytes + unit_bytes);
  return sum.total();
}

std::size_t Slab::block_bytes(std::size_t string_bytes) {
  CHECK(string_bytes <= bytes_max);
  return class_bytes(class_for(string_bytes + header_bytes));
}

[[gnu::flatten]] SlabRef Slab::put(Bytes bytes) {
  const SlabRef ref = reserve(bytes.size());
  if (ref != SlabRef::none) copy_short(bytes.data(), bytes.size(), edit(ref).data());
  return ref;
}

SlabRef Slab::reserve(std::size_t string_bytes) {
  if (string_bytes > bytes_max) return SlabRef::none;
  const SlabRef ref = take_block(class_for(string_bytes + header_bytes));
  if (ref == SlabRef::none) return ref;

  std::byte* const at = memory_.data() + (block(ref) - memory_.data());
  const std::size_t size_class = class_of(header_of(at));
  const Header header = static_cast<Header>(string_bytes | size_class << class_shift) | live_bit;
  std::memcpy(at, &header, sizeof header);
  used_bytes_ += class_bytes(size_class);
  return ref;
}

void Slab::release(SlabRef ref) {
  CHECK(ref != SlabRef::none);
  std::byte* const at = memory_.data() + (block(ref) - memory_.data());
  Header header = header_of(at);
  CHECK(is_live(header));
  header &= ~live_bit;
  std::memcpy(at, &header, sizeof header);
  const std::size_t size_class = class_of(header);
  std::memcpy(at + header_bytes, &free_[size_class], sizeof(SlabRef));
  free_[size_class] = ref;
  used_bytes_ -= class_bytes(size_class);
}

void Slab::reset() {
  CHECK(used_bytes_ == 0);
  carved_bytes_ = unit_bytes;
  free_ = {};
}

SlabRef Slab::take_block(std::size_t size_class) {
  const bool has_free = free_[size_class] != SlabRef::none;
  const std::size_t fresh_bytes = class_bytes(size_class);
  if (!has_free && fresh_bytes <= memory_.size() - carved_bytes_) {
    const SlabRef ref{static_cast<std::uint32_t>(carved_bytes_ / unit_bytes)};
    const auto header = static_cast<Header>(size_class << class_shift);
    std::memcpy(memory_.data() + carved_bytes_, &header, sizeof header);
    carved_bytes_ += fresh_bytes;
    // Prefetches the memory that is carved next, which has never been cached.
    for (const std::size_t lines : {4, 5}) {
      const std::size_t ahead = carved_bytes_ + lines * cache_line_bytes;
      if (ahead < memory_.size()) prefetch_to_write(&memory_[ahead]);
    }
    return ref;
  }
  // Falls back to a larger free block instead of failing.
  for (std::size_t candidate = size_class; candidate < classes; ++candidate) {
    const SlabRef ref = free_[candidate];
    if (ref == SlabRef::none) continue;
    std::memcpy(&free_[candidate], block(ref) + header_bytes, sizeof(SlabRef));
    return ref;
  }
  if (used_bytes_ > 0 || carved_bytes_ == unit_bytes) return SlabRef::none;
  // Without a reset, one burst of short strings would keep longer ones out permanently.
  reset();
  return take_block(size_class);
}

}  // namespace starling
