// MemberTable: the members that a shard owns, one row per slot.
//
// This is the node table of protocol/memberlist section 9, stored as a structure of arrays: a scan
// for "dead for more than 30 s" reads 5 bytes per member. The capacity is fixed at startup, and
// memory is not touched until it is needed. Insertion into a full table fails. The lowest free slot
// is reused first. Identical metadata is stored once. Name hashes are not stored, because
// recomputing one is cheaper than a cache miss.
//
// The table only stores data. The protocol rules are in rules.h, and the probe order is in
// peer_list.h. Owned by one shard and used on its thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "core/base/arena.h"
#include "core/base/bucket.h"
#include "core/base/hash.h"
#include "core/base/instant_column.h"
#include "core/base/short_bytes.h"
#include "core/base/slab.h"
#include "core/base/time.h"
#include "core/swim/bucket_lists.h"
#include "core/swim/meta_store.h"
#include "core/swim/name_index.h"
#include "core/swim/slot.h"
#include "core/swim/slot_set.h"
#include "wire/base/types.h"

namespace starling {

class MemberTable {
 public:
  // `slab_bytes` is the total storage for names and metadata. Two fifths are reserved for names, so
  // that long metadata cannot keep a member out. `key` is the secret hash key of the NameIndex.
  MemberTable(Arena& arena, std::uint32_t members_max, std::size_t slab_bytes, HashKey key);
  static std::size_t footprint(std::uint32_t members_max, std::size_t slab_bytes);

  std::optional<Slot> find(NameHash hash, std::string_view name) const {
    const Slot slot = index_.find(hash, name, [&](const NameIndex::Entry& entry) {
      return equal_short(names_.get(entry.name), as_bytes(name));
    });
    if (slot == no_slot) return std::nullopt;
    return slot;
  }
  // Finds a member by its name hash, for callers that do not have the name.
  std::optional<Slot> find(NameHash hash) const;
  // For batches: hash all names, prefetch all, prefetch_row all, then find each.
  void prefetch(NameHash hash) const { index_.prefetch(hash); }
  // Prefetches the row that probably matches `hash`. Returns its slot, or no_slot.
  Slot prefetch_row(NameHash hash) const {
    Slot found = no_slot;
    index_.prefetch_matches(hash, [&](const NameIndex::Entry& entry) {
      found = entry.slot;
      const std::size_t row = index_of(entry.slot);
      names_.prefetch(entry.name);
      __builtin_prefetch(&state_[row]);
      __builtin_prefetch(&incarnation_[row]);
      __builtin_prefetch(&endpoint_[row]);
      __builtin_prefetch(&versions_[row]);
      __builtin_prefetch(&meta_[row]);
      __builtin_prefetch(&name_[row]);
      __builtin_prefetch(&listed_[row]);
    });
    if (found == no_slot) buckets_.prefetch(bucket_of(hash));
    return found;
  }

  // Adds a row in the initial state of section 10.2 step 4: dead, incarnation 0, versions zero, no
  // endpoint, not listed, no metadata. The name must not be in the table yet. Returns no_slot if
  // the rows or the name storage are exhausted.
  Slot insert(NameHash hash, std::string_view name);
  void erase(Slot slot);

  std::uint32_t size() const { return size_; }
  std::uint32_t capacity() const { return static_cast<std::uint32_t>(state_.size()); }
  bool occupied(Slot slot) const { return taken_.contains(slot); }
  // One past the highest occupied slot, for scans.
  Slot slots_end() const { return Slot{slots_end_}; }
  std::size_t slab_used_bytes() const { return names_.used_bytes() + metas_.slab_used_bytes(); }

  // The accessors below require an occupied slot. A returned view stays valid until the row is
  // erased or, for metadata, until the metadata is replaced.
  std::string_view name(Slot slot) const { return as_text(names_.get(name_[at(slot)])); }
  // Recomputes the hash that was passed to insert.
  NameHash hash(Slot slot) const { return hash_name(name(slot)); }
  Bytes meta(Slot slot) const {
    const SlabRef ref = meta_[at(slot)];
    return ref == SlabRef::none ? Bytes{} : metas_.get(ref);
  }
  // Returns false, and keeps the old metadata, if the metadata storage is full.
  bool set_meta(Slot slot, Bytes meta);

  MemberState& state(Slot slot) { return state_[at(slot)]; }
  MemberState state(Slot slot) const { return state_[at(slot)]; }
  Incarnation& incarnation(Slot slot) { return incarnation_[at(slot)]; }
  Incarnation incarnation(Slot slot) const { return incarnation_[at(slot)]; }
  // The time of the last state change. InstantColumn rounds it up by at most 1/64 s.
  void set_state_changed(Slot slot, Instant now) { state_changed_.set(at(slot), now); }
  Instant state_changed(Slot slot) const { return state_changed_.at(at(slot)); }
  Endpoint& endpoint(Slot slot) { return endpoint_[at(slot)]; }
  const Endpoint& endpoint(Slot slot) const { return endpoint_[at(slot)]; }
  Versions& versions(Slot slot) { return versions_[at(slot)]; }
  const Versions& versions(Slot slot) const { return versions_[at(slot)]; }
  // Whether the member is in memberlist's node list (section 9). A row can exist while unlisted.
  bool& listed(Slot slot) { return listed_[at(slot)]; }
  bool listed(Slot slot) const { return listed_[at(slot)]; }

  // Calls fn(Slot) once for each member whose name hash is in one of the `count` buckets starting
  // at `first`. The order is stable while the rows are unchanged. `fn` must not modify the table.
  template <std::invocable<Slot> Fn>
  void for_each_in_buckets(Bucket first, std::size_t count, Fn&& fn) const {
    buckets_.for_each(first, count, fn);
  }

  // Memory used per member by the columns and the index. This excludes the name, which takes
  // Slab::block_bytes(), and any metadata that is not shared.
  static constexpr std::size_t row_bytes = sizeof(MemberState) + sizeof(Incarnation) +
                                           sizeof(std::uint32_t) + sizeof(bool) + sizeof(Endpoint) +
                                           sizeof(Versions) + 2 * sizeof(SlabRef) +
                                           BucketLists::row_bytes + NameIndex::entry_bytes_average;

 private:
  // Copies the next few rows to the large index.
  void expand(NameIndex& large, Slot inserted);
  std::size_t at(Slot slot) const {
    DCHECK(occupied(slot));
    return index_of(slot);
  }

  Slab names_;
  MetaStore metas_;
  NameIndex index_;
  BucketLists buckets_;
  SlotSet taken_;
  std::span<MemberState> state_;
  std::span<Incarnation> incarnation_;
  InstantColumn state_changed_;
  std::span<bool> listed_;
  std::span<Endpoint> endpoint_;
  std::span<Versions> versions_;
  std::span<SlabRef> name_;
  std::span<SlabRef> meta_;
  std::uint32_t size_ = 0;
  std::uint32_t slots_end_ = 0;
  // Holds the rows below copied_rows_, and replaces index_ once it has all. See compact_table_rows.
  std::optional<NameIndex> large_index_;
  std::uint32_t copied_rows_ = 0;
};

}  // namespace starling
