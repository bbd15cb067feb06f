#include "core/swim/meta_store.h"

#include <algorithm>
#include <cstring>

#include "core/base/hash.h"
#include "core/base/short_bytes.h"
#include "core/swim/slot.h"
#include "wire/base/check.h"

namespace starling {
namespace {

constexpr std::uint32_t members_per_bucket = 4 * MetaStore::entries_per_bucket;

std::uint32_t buckets_for(std::uint32_t members_max) {
  return members_max / members_per_bucket + 1;
}

std::uint64_t hash_of(Bytes meta) {
  return hash_bytes(meta, 0);
}

}  // namespace

MetaStore::MetaStore(Arena& arena, std::uint32_t members_max, std::size_t slab_bytes)
    : slab_(arena, slab_bytes),
      buckets_(arena.make_zeroed<EntryBucket>(buckets_for(members_max))),
      buckets_used_(buckets_for(std::min(members_max, compact_table_rows))) {}

void MetaStore::expand() {
  std::fill_n(buckets_.begin(), buckets_used_, EntryBucket{});
  buckets_used_ = buckets_.size();
  shared_count_ = 0;
}

std::size_t MetaStore::footprint(std::uint32_t members_max, std::size_t slab_bytes) {
  Footprint sum;
  sum.add(Slab::footprint(slab_bytes));
  sum.make_zeroed<EntryBucket>(buckets_for(members_max));
  return sum.total();
}

SlabRef MetaStore::put(Bytes meta) {
  const std::uint64_t hash = hash_of(meta);
  const auto tag = static_cast<std::uint32_t>(hash);
  Entry* free = nullptr;
  for (Entry& entry : bucket(hash)) {
    if (entry.ref == SlabRef::none) {
      if (free == nullptr) free = &entry;
    } else if (entry.hash == tag && equal_short(get(entry.ref), meta)) {
      set_ref_count(entry.ref, ref_count(entry.ref) + 1);
      return entry.ref;
    }
  }
  if (meta.size() > bytes_max) return SlabRef::none;
  const SlabRef ref = slab_.reserve(count_bytes + meta.size());
  if (ref == SlabRef::none) return ref;
  const MutableBytes stored = slab_.edit(ref).subspan(count_bytes);
  if (!meta.empty()) std::memcpy(stored.data(), meta.data(), meta.size());
  set_ref_count(ref, 1);
  if (free != nullptr) {
    *free = {.hash = tag, .ref = ref};
    ++shared_count_;
  }
  return ref;
}

void MetaStore::release(SlabRef ref) {
  const std::uint32_t references = ref_count(ref);
  CHECK(references > 0);
  if (references > 1) return set_ref_count(ref, references - 1);
  for (Entry& entry : bucket(hash_of(get(ref)))) {
    if (entry.ref != ref) continue;
    entry = {};
    --shared_count_;
    break;
  }
  slab_.release(ref);
}

std::uint32_t MetaStore::ref_count(SlabRef ref) const {
  std::uint32_t references = 0;
  std::memcpy(&references, slab_.get(ref).data(), sizeof references);
  return references;
}

void MetaStore::set_ref_count(SlabRef ref, std::uint32_t references) {
  std::memcpy(slab_.edit(ref).data(), &references, sizeof references);
}

// The high 32 bits of the hash select the bucket. The low 32 bits are stored in the entry.
std::span<MetaStore::Entry> MetaStore::bucket(std::uint64_t hash) {
  return buckets_[static_cast<std::size_t>(((hash >> 32) * buckets_used_) >> 32)].entries;
}

}  // namespace starling
