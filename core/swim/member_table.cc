#include "core/swim/member_table.h"

#include <algorithm>

#include "wire/base/check.h"

namespace starling {

namespace {
// The most rows that find() compares in one bucket: eight times the average bucket size in a table
// of a million members.
constexpr std::size_t bucket_compares_max = 2'048;
constexpr std::size_t rows_ahead = 16;
// The compact index exceeds its capacity by a fifteenth before the large one replaces it.
constexpr std::uint32_t rows_copied_per_insert = 16;

constexpr std::size_t name_slab(std::size_t slab_bytes) {
  return slab_bytes / 5 * 2;
}
}  // namespace

MemberTable::MemberTable(Arena& arena, std::uint32_t members_max, std::size_t slab_bytes,
                         HashKey key)
    : names_(arena, name_slab(slab_bytes)),
      metas_(arena, members_max, slab_bytes - name_slab(slab_bytes)),
      index_(arena, std::min(members_max, compact_table_rows), key),
      buckets_(arena, members_max),
      taken_(arena, members_max),
      state_(arena.make<MemberState>(members_max)),
      incarnation_(arena.make<Incarnation>(members_max)),
      state_changed_(arena, members_max),
      listed_(arena.make<bool>(members_max)),
      endpoint_(arena.make_zeroed<Endpoint>(members_max)),
      versions_(arena.make_zeroed<Versions>(members_max)),
      name_(arena.make<SlabRef>(members_max)),
      meta_(arena.make<SlabRef>(members_max)) {
  CHECK(members_max < to_number(no_slot));
  if (members_max > compact_table_rows) large_index_.emplace(arena, members_max, key);
}

[[gnu::cold, gnu::noinline]] void MemberTable::expand(NameIndex& large, Slot inserted) {
  const auto copy = [&](Slot slot) {
    large.insert(hash(slot), name(slot), {.slot = slot, .name = name_[index_of(slot)]});
  };
  if (copied_rows_ == 0) metas_.expand();
  if (to_number(inserted) < copied_rows_) copy(inserted);
  for (const std::uint32_t end = std::min(slots_end_, copied_rows_ + rows_copied_per_insert);
       copied_rows_ < end; ++copied_rows_) {
    if (occupied(Slot{copied_rows_})) copy(Slot{copied_rows_});
  }
  if (copied_rows_ < slots_end_) return;
  index_ = large;
  large_index_.reset();
}

std::size_t MemberTable::footprint(std::uint32_t members_max, std::size_t slab_bytes) {
  Footprint sum;
  sum.add(Slab::footprint(name_slab(slab_bytes)));
  sum.add(MetaStore::footprint(members_max, slab_bytes - name_slab(slab_bytes)));
  sum.add(NameIndex::footprint(std::min(members_max, compact_table_rows)));
  sum.add(BucketLists::footprint(members_max));
  sum.add(SlotSet::footprint(members_max));
  sum.make<MemberState>(members_max);
  sum.make<Incarnation>(members_max);
  sum.add(InstantColumn::footprint(members_max));
  sum.make<bool>(members_max);
  sum.make_zeroed<Endpoint>(members_max);
  sum.make_zeroed<Versions>(members_max);
  sum.make<SlabRef>(members_max);
  sum.make<SlabRef>(members_max);
  if (members_max > compact_table_rows) sum.add(NameIndex::footprint(members_max));
  return sum.total();
}

Slot MemberTable::insert(NameHash hash, std::string_view name) {
  DCHECK(!find(hash, name));
  if (size_ == capacity()) return no_slot;
  // Skip the search for a free slot if the table has no holes.
  const Slot slot = size_ == slots_end_ ? Slot{size_} : taken_.lowest_free();
  const SlabRef stored_name = names_.put(as_bytes(name));
  if (stored_name == SlabRef::none) return no_slot;

  taken_.insert(slot);
  index_.insert(hash, name, {.slot = slot, .name = stored_name});
  buckets_.insert(bucket_of(hash), slot);
  ++size_;
  if (to_number(slot) >= slots_end_) slots_end_ = to_number(slot) + 1;

  const std::size_t row = index_of(slot);
  // Rows are allocated sequentially, but there are more columns than the hardware prefetcher
  // tracks.
  if (const std::size_t ahead = row + rows_ahead; ahead < capacity()) {
    prefetch_to_write(&endpoint_[ahead]);
    if (row % 8 == 0) {
      const auto fetch = [&](auto... columns) { (prefetch_to_write(&columns[ahead]), ...); };
      fetch(state_, incarnation_, listed_, versions_, name_, meta_);
    }
  }
  state_[row] = MemberState::dead;
  incarnation_[row] = Incarnation{0};
  state_changed_.clear(row);
  listed_[row] = false;
  endpoint_[row] = Endpoint{};
  versions_[row] = Versions{0, 0, 0, 0, 0, 0};
  name_[row] = stored_name;
  meta_[row] = SlabRef::none;
  if (large_index_ && (size_ > compact_table_rows || copied_rows_ > 0)) expand(*large_index_, slot);
  return slot;
}

std::optional<Slot> MemberTable::find(NameHash hash) const {
  std::optional<Slot> found;
  index_.prefetch_matches(hash, [&](const NameIndex::Entry& entry) {
    if (hash_name(as_text(names_.get(entry.name))) == hash) found = entry.slot;
  });
  if (found || !index_.overflowed(hash)) return found;
  // Fall back to the bucket. An untrusted sender can flood one bucket, so the comparisons are
  // limited, and a member beyond the limit counts as unknown.
  std::size_t compared = 0;
  for_each_in_buckets(bucket_of(hash), 1, [&](Slot slot) {
    if (!found && ++compared <= bucket_compares_max && this->hash(slot) == hash) found = slot;
  });
  return found;
}

void MemberTable::erase(Slot slot) {
  CHECK(occupied(slot));
  const std::size_t row = index_of(slot);
  const NameHash hash = this->hash(slot);
  index_.erase(hash, name(slot), slot);
  if (large_index_ && row < copied_rows_) large_index_->erase(hash, name(slot), slot);
  buckets_.erase(bucket_of(hash), slot);
  names_.release(name_[row]);
  if (meta_[row] != SlabRef::none) metas_.release(meta_[row]);
  taken_.erase(slot);
  --size_;
  while (slots_end_ > 0 && !taken_.contains(Slot{slots_end_ - 1})) --slots_end_;
}

bool MemberTable::set_meta(Slot slot, Bytes meta) {
  SlabRef& stored = meta_[at(slot)];
  SlabRef fresh = SlabRef::none;
  if (!meta.empty()) {
    fresh = metas_.put(meta);
    if (fresh == SlabRef::none) return false;
  }
  if (stored != SlabRef::none) metas_.release(stored);
  stored = fresh;
  return true;
}

}  // namespace starling
