// Slot: a member's row number in its shard's table. It identifies the member throughout the shard.
#pragma once

#include <cstddef>
#include <cstdint>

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

}  // namespace starling
