#include "core/swim/name_index.h"

#include "wire/base/check.h"

namespace starling {
namespace {

constexpr std::uint16_t overflow_saturated = 0xffff;  // a saturated count is never decremented

std::uint32_t groups_for(std::uint32_t entries_max) {
  return entries_max / NameIndex::entries_per_group + 1;
}

}  // namespace

NameIndex::NameIndex(Arena& arena, std::uint32_t entries_max, HashKey key)
    : key_(key), groups_(groups_for(entries_max)), group_(arena.make_zeroed<Group>(groups_)) {}

std::size_t NameIndex::footprint(std::uint32_t entries_max) {
  Footprint sum;
  sum.make_zeroed<Group>(groups_for(entries_max));
  return sum.total();
}

void NameIndex::insert(NameHash hash, std::string_view name, Entry entry) {
  for (ProbeSequence probe(*this, hash); probe.steps() <= groups_; probe.advance(name)) {
    Group& group = group_[probe.group()];
    const std::uint32_t empty = matches(group, 0);
    if (empty != 0) {
      const auto position = static_cast<std::size_t>(std::countr_zero(empty));
      group.tags[position] = probe.tag();
      group.entries[position] = entry;
      return;
    }
    if (group.overflowed != overflow_saturated) ++group.overflowed;
  }
  CHECK(false && "name index is full");
}

void NameIndex::erase(NameHash hash, std::string_view name, Slot slot) {
  for (ProbeSequence probe(*this, hash); probe.steps() <= groups_; probe.advance(name)) {
    Group& group = group_[probe.group()];
    for (std::uint32_t hits = matches(group, probe.tag()); hits != 0; hits &= hits - 1) {
      const auto position = static_cast<std::size_t>(std::countr_zero(hits));
      if (group.entries[position].slot != slot) continue;
      group.tags[position] = 0;
      return;
    }
    // The entry probed past this group when it was inserted.
    CHECK(group.overflowed != 0);
    if (group.overflowed != overflow_saturated) --group.overflowed;
  }
  CHECK(false && "entry to erase is not in the name index");
}

}  // namespace starling
