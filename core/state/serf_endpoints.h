// SerfEndpoints: the endpoints that need Serf's envelope.
//
// Responses go to an address, not to a member, so the set is keyed by endpoint. It stores 32-bit
// fingerprints in buckets of one cache line. A full bucket contains every endpoint that maps to it,
// so an overflow never makes a Serf peer unreachable. An empty set touches no memory. Shared by all
// shards of a node: the atomic operations pair with each other and guard no other data.
//
// A large set has a small front table, so that a small cluster touches few pages. An endpoint goes
// to the main table only if its front bucket is full.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>

#include "core/base/arena.h"
#include "core/base/endpoint.h"
#include "core/base/hash.h"
#include "core/swim/slot.h"

namespace starling {

class SerfEndpoints {
 public:
  SerfEndpoints(Arena& arena, std::uint32_t members_max)
      : front_(arena.make_zeroed<Fingerprints>(front_count(members_max))),
        buckets_(arena.make_zeroed<Fingerprints>(bucket_count(members_max))),
        holders_(arena.make_zeroed<Holders>(front_.size() + buckets_.size())) {}
  static std::size_t footprint(std::uint32_t members_max) {
    Footprint need;
    need.make_zeroed<Fingerprints>(front_count(members_max));
    need.make_zeroed<Fingerprints>(bucket_count(members_max));
    need.make_zeroed<Holders>(front_count(members_max) + bucket_count(members_max));
    return need.total();
  }

  bool empty() const { return size_.load(std::memory_order_relaxed) == 0; }
  bool contains(const Endpoint& peer) const { return !empty() && place_of(peer).contains(); }
  void prefetch(const Endpoint& peer) const {
    __builtin_prefetch(&bucket_of(buckets_, hash_of(peer)));
  }
  void add(const Endpoint& peer) {
    // Another shard may fill the bucket in between.
    for (;;) {
      const Place place = place_of(peer);
      if (place.contains()) return;
      if (replace(place.bucket, 0, place.fingerprint)) break;
    }
    size_.fetch_add(1, std::memory_order_relaxed);
  }
  void remove(const Endpoint& peer) {
    if (empty()) return;
    const Place place = place_of(peer);
    // A full bucket stays full, because it also stands for the endpoints that did not fit.
    if (!place.front && !place.has_space) return;
    while (replace(place.bucket, place.fingerprint, place.front ? tombstone : 0))
      size_.fetch_sub(1, std::memory_order_relaxed);
  }
  // Records the latest member at an endpoint of the set.
  void hold(const Endpoint& peer, NameHash member) {
    if (Holder* const holder = holder_of(peer))
      std::atomic_ref(*holder).store(static_cast<Holder>(member), std::memory_order_relaxed);
  }
  // Removes the endpoint, unless another member has taken the address.
  void release(const Endpoint& peer, NameHash member) {
    Holder* const holder = holder_of(peer);
    if (holder != nullptr &&
        std::atomic_ref(*holder).load(std::memory_order_relaxed) == static_cast<Holder>(member))
      remove(peer);
  }

 private:
  using Holder = std::uint16_t;  // the low bits of a NameHash
  using Holders = std::array<Holder, 16>;
  using Fingerprints = std::array<std::uint32_t, 16>;
  struct Place {
    Fingerprints& bucket;
    std::uint32_t fingerprint;
    bool front, found = false, has_space = false;

    bool contains() const { return found || !has_space; }
  };
  // Marks a removed front entry. Freeing it would hide the bucket's endpoints in the main table.
  static constexpr std::uint32_t tombstone = 1;
  static std::size_t front_count(std::uint32_t members_max) {
    return members_max > compact_table_rows ? bucket_count(compact_table_rows) : 0;
  }
  // With members_max endpoints, five buckets in a million are full.
  static std::size_t bucket_count(std::uint32_t members_max) { return members_max / 4 + 16; }
  static std::uint64_t hash_of(const Endpoint& peer) {
    return hash_bytes(unmapped(peer.address).bytes(), peer.port);
  }
  static Fingerprints& bucket_of(std::span<Fingerprints> table, std::uint64_t hash) {
    return table[static_cast<std::size_t>((hash >> 32) * table.size() >> 32)];
  }
  // Reads one bucket without a branch, because the position of an entry is unpredictable.
  Place search(bool front, std::uint64_t hash) const {
    Place place{bucket_of(front ? front_ : buckets_, hash),
                std::max(static_cast<std::uint32_t>(hash), tombstone + 1), front};
#pragma GCC unroll 16
    for (std::uint32_t& entry : place.bucket) {
      const std::uint32_t stored = std::atomic_ref(entry).load(std::memory_order_relaxed);
      place.found |= stored == place.fingerprint;
      place.has_space |= stored == 0;
    }
    return place;
  }
  Place place_of(const Endpoint& peer) const {
    const std::uint64_t hash = hash_of(peer);
    if (!front_.empty()) {
      if (const Place place = search(true, hash); place.found || place.has_space) return place;
    }
    return search(false, hash);
  }
  // Returns null if the endpoint has no entry.
  Holder* holder_of(const Endpoint& peer) {
    if (empty()) return nullptr;
    const Place place = place_of(peer);
    const std::ptrdiff_t bucket = place.front
                                      ? &place.bucket - front_.data()
                                      : &place.bucket - buckets_.data() + std::ssize(front_);
    for (std::size_t i = 0; i < place.bucket.size(); ++i) {
      if (std::atomic_ref(place.bucket[i]).load(std::memory_order_relaxed) == place.fingerprint)
        return &holders_[static_cast<std::size_t>(bucket)][i];
    }
    return nullptr;
  }
  // Replaces the first entry that equals `from`. Returns false if there is none.
  static bool replace(Fingerprints& bucket, std::uint32_t from, std::uint32_t to) {
    return std::ranges::any_of(bucket, [&](std::uint32_t& stored) {
      const std::atomic_ref entry(stored);
      std::uint32_t expected = from;
      return entry.load(std::memory_order_relaxed) == from &&
             entry.compare_exchange_strong(expected, to, std::memory_order_relaxed);
    });
  }

  std::span<Fingerprints> front_, buckets_;
  std::span<Holders> holders_;  // for the buckets of both tables
  std::atomic<std::uint32_t> size_{0};
};

}  // namespace starling
