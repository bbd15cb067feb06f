#include "sim/lab/tree.h"

#include <algorithm>

namespace starling::sim::lab {

Tree::Tree(std::uint32_t members, Random random) : positions_(members) {
  for (TreePosition& position : positions_) position = tree_position(NameHash{random.next()}, "");
  std::ranges::sort(positions_);
}

Tree::Branch Tree::part_of(const Branch& whole, std::uint32_t digit) const {
  const auto part = std::ranges::equal_range(
      positions_.begin() + whole.begin, positions_.begin() + whole.end, digit, {},
      [&](TreePosition position) { return tree_digit(position, whole.depth); });
  return {.begin = static_cast<std::uint32_t>(part.begin() - positions_.begin()),
          .end = static_cast<std::uint32_t>(part.end() - positions_.begin()),
          .depth = static_cast<std::uint8_t>(whole.depth + 1)};
}

Tree::Branch Tree::covered_by(std::uint32_t member, std::uint8_t depth) const {
  if (depth >= tree_leaf_depth) return {member, member + 1, tree_leaf_depth};
  Branch covered{.end = static_cast<std::uint32_t>(positions_.size())};
  while (covered.depth < depth) {
    covered = part_of(covered, tree_digit(positions_[member], covered.depth));
  }
  return covered;
}

void Tree::branches_of(std::uint32_t member, std::uint8_t depth,
                       std::vector<Branch>& branches) const {
  branches.clear();
  Branch rest = covered_by(member, depth);
  while (rest.size() - 1 > tree_direct_max && rest.depth < tree_levels) {
    const std::uint32_t own = tree_digit(positions_[member], rest.depth);
    for (std::uint32_t digit = 0; digit < tree_radix; ++digit) {
      const Branch part = part_of(rest, digit);
      if (digit != own && part.size() > 0) branches.push_back(part);
    }
    rest = part_of(rest, own);
  }
  for (std::uint32_t other = rest.begin; other < rest.end; ++other) {
    if (other != member) branches.push_back({other, other + 1, tree_leaf_depth});
  }
}

Duration tree_ack_timeout(Duration round_trip, std::uint32_t attempt) {
  const std::uint32_t doublings = attempt - std::min(attempt, tree_attempts_without_backoff);
  constexpr Duration timeout_max = std::chrono::seconds(2);
  return std::min(std::max(4 * round_trip, tree_ack_timeout_min) * (1 << doublings), timeout_max);
}

}  // namespace starling::sim::lab
