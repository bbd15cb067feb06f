// The position of a member in the broadcast tree of the sender logs, and the rules of that tree.
//
// A position has 21 digits of 3 bits: 5 from the hash of the member's zone, then 16 from the hash
// of its name. The tree is a prefix broadcast, as in Pastry and Kademlia overlays. A member that
// receives a packet at depth d covers all members that share its first d digits. For each level
// from d on, and each digit other than its own at that level, it sends the packet to one member of
// that branch, at depth level + 1. Every member thus receives one copy, and each zone is entered
// once. Pure functions.
#pragma once

#include <bit>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "core/base/hash.h"
#include "core/base/time.h"

namespace starling {

// The tag that names a member's zone. Members without it form one zone.
inline constexpr std::string_view zone_tag = "zone";

enum class TreePosition : std::uint64_t {};

inline constexpr std::uint32_t tree_digit_bits = 3, tree_radix = 1u << tree_digit_bits;
inline constexpr std::uint32_t tree_zone_levels = 5, tree_levels = 21;
// The depth of a packet that its receiver does not relay.
inline constexpr std::uint8_t tree_leaf_depth = tree_levels;
// LogData::depth for depth 0 in the tree of cells (core/events/cells.h).
inline constexpr std::uint8_t cell_tree_depth = 32;
// In that tree, the level of a member's own bridges.
inline constexpr std::uint8_t own_bridges_level = tree_levels - 1;
// A member sends directly to each member that it still has to cover, if they are in its zone and
// at most this many.
inline constexpr std::uint32_t tree_direct_max = 8;

// A parent waits for an ack for four round trips, but at least this long. It then resends the
// packet, to another member of the branch if there is one.
inline constexpr Duration tree_ack_timeout_min = std::chrono::milliseconds(10);
// The number of attempts per branch. The timeout doubles after each of those beyond the third.
inline constexpr std::uint32_t tree_attempts_max = 8, tree_attempts_without_backoff = 3;

inline TreePosition tree_position(NameHash name, std::string_view zone) {
  constexpr std::uint32_t zone_bits = tree_zone_levels * tree_digit_bits;
  const std::uint64_t zone_part = to_number(hash_name(zone)) & ~(UINT64_MAX >> zone_bits);
  return TreePosition{zone_part | to_number(name) >> zone_bits};
}

// Returns the digit at `level`, which must be below tree_levels.
constexpr std::uint32_t tree_digit(TreePosition position, std::uint32_t level) {
  const std::uint32_t shift = 64 - tree_digit_bits * (level + 1);
  return static_cast<std::uint32_t>(static_cast<std::uint64_t>(position) >> shift) % tree_radix;
}

// Returns the first level at which two positions differ, or the last level if there is none.
constexpr std::uint32_t tree_level_between(TreePosition one, TreePosition other) {
  const auto equal_bits = static_cast<std::uint32_t>(
      std::countl_zero(static_cast<std::uint64_t>(one) ^ static_cast<std::uint64_t>(other)));
  return std::min(equal_bits / tree_digit_bits, tree_levels - 1);
}

}  // namespace starling
