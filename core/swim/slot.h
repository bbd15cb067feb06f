// Slot: a member's row number in its shard's table. It identifies the member throughout the shard.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

namespace starling {

enum class Slot : std::uint32_t {};
constexpr Slot no_slot{0xffff'ffff};

constexpr std::uint32_t to_number(Slot slot) {
  return static_cast<std::uint32_t>(slot);
}
constexpr std::size_t index_of(Slot slot) {
  return static_cast<std::size_t>(slot);
}

// Hashing spreads even a few members over all pages of a table. The hash tables of members
// therefore use only the space for this many, and expand to their capacity when there are more.
inline constexpr std::uint32_t compact_table_rows = 16'384;

// Returns the slot of the set bit with this rank, which must be below the number of set bits.
inline Slot nth_slot(std::span<const std::uint64_t> bitmap, std::uint32_t rank) {
  std::uint32_t word = 0;
  auto skip = static_cast<int>(rank);
  while (skip >= std::popcount(bitmap[word])) skip -= std::popcount(bitmap[word++]);
  std::uint64_t bits = bitmap[word];
  for (; skip > 0; --skip) bits &= bits - 1;
  return Slot{word * 64 + static_cast<std::uint32_t>(std::countr_zero(bits))};
}

}  // namespace starling
