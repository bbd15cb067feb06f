// TreeTable: the routing table of the broadcast tree (core/swim/tree_position.h).
//
// A branch is the set of members whose position first differs from this node's at one level and has
// one particular digit there. The table keeps at most eight candidates per branch and shard, so its
// size does not depend on that of the cluster. Each shard maintains the candidates among its own
// rows and sends them to the other shards (tree_rows.h). The table only stores data.
#pragma once

#include <array>
#include <concepts>
#include <optional>

#include "core/base/arena.h"
#include "core/base/rng.h"
#include "core/swim/tree_position.h"

namespace starling {

// level * tree_radix + digit
enum class BranchId : std::uint8_t {};
inline constexpr std::uint32_t tree_branches = tree_levels * tree_radix;
constexpr std::uint32_t to_number(BranchId branch) {
  return static_cast<std::uint32_t>(branch);
}
constexpr std::uint32_t level_of(BranchId branch) {
  return to_number(branch) / tree_radix;
}
// Returns the branch of the member at `other` in the table of the member at `own`.
constexpr BranchId branch_between(TreePosition own, TreePosition other) {
  const std::uint32_t level = tree_level_between(own, other);
  return BranchId{static_cast<std::uint8_t>(level * tree_radix + tree_digit(other, level))};
}

struct TreeMember {
  NameHash name{};
  Endpoint at;
  friend bool operator==(const TreeMember&, const TreeMember&) = default;
};

// One shard's candidates for one branch.
struct Branch {
  std::array<TreeMember, tree_direct_max> members;
  std::uint8_t size = 0;
  bool has_more = false;  // the shard owns further members of the branch

  std::span<const TreeMember> candidates() const { return std::span(members).first(size); }
  friend bool operator==(const Branch&, const Branch&) = default;
};

class TreeTable {
 public:
  TreeTable(Arena& arena, std::uint32_t shards);
  static std::size_t footprint(std::uint32_t shards);

  const Branch& get(std::uint32_t shard, BranchId id) const {
    return branches_[to_number(id) * shards_ + shard];
  }
  void set(std::uint32_t shard, BranchId id, const Branch& branch);
  // Changes with every set(). Never 0.
  std::uint32_t version() const { return version_; }

  // Returns the number of members in the branch, or any number above tree_direct_max if there are
  // more than that.
  std::uint32_t size(BranchId id) const { return sizes_[to_number(id)]; }
  // Returns the first level from which this node sends to all members directly.
  std::uint32_t direct_level() const { return direct_level_; }
  // The branches that have a candidate, in ascending order.
  std::span<const BranchId> occupied() const { return std::span(occupied_).first(occupied_count_); }

  // Returns a candidate of a random branch, or nullopt if there is none.
  std::optional<Endpoint> random_candidate(Rng& rng) const;
  // Calls each(const TreeMember&) for the candidates of all shards.
  template <std::invocable<const TreeMember&> Each>
  void for_each_candidate(BranchId id, Each&& each) const {
    for (std::uint32_t shard = 0; shard < shards_; ++shard) {
      for (const TreeMember& member : get(shard, id).candidates()) each(member);
    }
  }

 private:
  std::span<Branch> branches_;
  std::uint32_t shards_;
  std::uint32_t version_ = 1;
  std::uint32_t direct_level_ = tree_zone_levels;
  std::array<std::uint16_t, tree_branches> sizes_{};
  std::array<BranchId, tree_branches> occupied_{};
  std::size_t occupied_count_ = 0;
};

}  // namespace starling
