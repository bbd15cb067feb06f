#include "core/events/tree_table.h"

namespace starling {

TreeTable::TreeTable(Arena& arena, std::uint32_t shards)
    : branches_(arena.make_zeroed<Branch>(std::size_t{tree_branches} * shards)), shards_(shards) {}

std::size_t TreeTable::footprint(std::uint32_t shards) {
  Footprint need;
  need.make_zeroed<Branch>(std::size_t{tree_branches} * shards);
  return need.total();
}

std::optional<Endpoint> TreeTable::random_candidate(Rng& rng) const {
  if (occupied_count_ == 0) return std::nullopt;
  std::optional<Endpoint> chosen;
  std::uint32_t seen = 0;
  for_each_candidate(occupied_[rng.below(occupied_count_)], [&](const TreeMember& member) {
    if (rng.below(++seen) == 0) chosen = member.at;
  });
  return chosen;
}

void TreeTable::set(std::uint32_t shard, BranchId id, const Branch& branch) {
  branches_[to_number(id) * shards_ + shard] = branch;
  if (++version_ == 0) ++version_;
  std::uint32_t size = 0;
  for (std::uint32_t each = 0; each < shards_; ++each) {
    const Branch& part = get(each, id);
    size += part.has_more && part.size > 0 ? tree_direct_max + 1 : part.size;
  }
  sizes_[to_number(id)] = static_cast<std::uint16_t>(size);

  occupied_count_ = 0;
  for (std::uint32_t each = 0; each < tree_branches; ++each) {
    if (sizes_[each] > 0) occupied_[occupied_count_++] = BranchId{static_cast<std::uint8_t>(each)};
  }
  direct_level_ = tree_zone_levels;
  std::uint32_t nearer = 0;
  for (std::size_t i = occupied_count_; i-- > 0 && nearer <= tree_direct_max;) {
    nearer += sizes_[to_number(occupied_[i])];
    if (nearer > tree_direct_max)
      direct_level_ = std::max(direct_level_, level_of(occupied_[i]) + 1);
  }
}

}  // namespace starling
