#include "core/membership/eviction.h"

#include "core/base/endpoint.h"
#include "core/membership/remove.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// Bounds the time of one eviction. Of a longer list, a random range of this size is examined.
constexpr std::uint32_t eviction_candidates_max = 4'096;
// Members share equal metadata, so one eviction may free none.
constexpr int metadata_evictions_max = 8;

std::uint64_t eviction_key(NameHash hash, const Endpoint& at) {
  return hash_bytes(unmapped(at.address).bytes(), to_number(hash) + at.port);
}

bool has_expired(const Evicted::Entry& entry, Instant now) {
  return now >= Instant(Duration(entry.expires));
}

// Returns false if the member must keep its row, because no entry is free.
bool remember_eviction(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  const Duration spread_time = shard.options.swim.gossip_to_the_dead_time;
  if (now - shard.members.state_changed(slot) > spread_time) return true;
  Evicted& evicted = membership.evicted;
  if (evicted.added >= Evicted::entries_max && !has_expired(evicted.at(evicted.added), now))
    return false;
  evicted.at(evicted.added++) = {
      .key = eviction_key(shard.members.hash(slot), shard.members.endpoint(slot)),
      .incarnation = shard.members.incarnation(slot),
      .expires = (now + spread_time).time_since_epoch().count()};
  return true;
}

// Evicts the longest-departed member that satisfies `suitable`. Returns false if there is none.
template <class Suitable>
bool evict_one(MembershipState& membership, Instant now, const Suitable& suitable) {
  ShardState& shard = membership.shard;
  if (!shard.report.has_spare_capacity()) return false;
  Slot oldest = no_slot;
  for (const std::span<const Slot> list : {shard.serf.left(), shard.serf.failed()}) {
    const auto size = static_cast<std::uint32_t>(list.size());
    const std::uint32_t first = size > eviction_candidates_max ? shard.rng.below(size) : 0;
    for (std::uint32_t i = 0; i < std::min(size, eviction_candidates_max); ++i) {
      const Slot slot = list[(first + i) % size];
      if (oldest != no_slot && shard.serf.gone_since(slot) >= shard.serf.gone_since(oldest))
        continue;
      if (!shard.is_self(slot) && !is_exposed(shard.members.state(slot)) && suitable(slot))
        oldest = slot;
    }
  }
  if (oldest == no_slot || !remember_eviction(membership, now, oldest)) return false;
  if (shard.members.listed(oldest)) {
    shard.peers.erase(oldest);
    unlist_member(membership, now, oldest);
  }
  erase_member(membership, now, oldest);
  ++shard.counters.members_evicted;
  return true;
}

}  // namespace

Slot insert_by_eviction(MembershipState& membership, Instant now, NameHash hash,
                        std::string_view name) {
  MemberTable& members = membership.shard.members;
  if (members.size() == members.capacity()) {
    if (!evict_one(membership, now, [](Slot) { return true; })) return no_slot;
    if (const Slot row = members.insert(hash, name); row != no_slot) return row;
  }
  // The slab does not merge free blocks, so only a block of at least the required size helps.
  const auto frees_block = [&](Slot slot) {
    return Slab::block_bytes(members.name(slot).size()) >= Slab::block_bytes(name.size());
  };
  return evict_one(membership, now, frees_block) ? members.insert(hash, name) : no_slot;
}

bool set_meta_by_eviction(MembershipState& membership, Instant now, Slot slot, Bytes meta) {
  ShardState& shard = membership.shard;
  const auto frees_block = [&](Slot other) {
    const std::size_t bytes = shard.members.meta(other).size();
    return bytes > 0 && MetaStore::block_bytes(bytes) >= MetaStore::block_bytes(meta.size());
  };
  for (int i = 0; i < metadata_evictions_max && evict_one(membership, now, frees_block); ++i) {
    if (shard.members.set_meta(slot, meta)) return true;
  }
  return false;
}

std::optional<Incarnation> evicted_incarnation(MembershipState& membership, Instant now,
                                               NameHash hash, const Endpoint& at) {
  Evicted& evicted = membership.evicted;
  if (evicted.added == 0) return std::nullopt;
  const std::uint64_t key = eviction_key(hash, at);
  for (std::uint64_t back = 1; back <= std::min<std::uint64_t>(evicted.added, Evicted::entries_max);
       ++back) {
    const Evicted::Entry& entry = evicted.at(evicted.added - back);
    if (has_expired(entry, now)) break;
    if (entry.key == key) return entry.incarnation;
  }
  return std::nullopt;
}

}  // namespace starling
