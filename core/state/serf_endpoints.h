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
        buckets_(arena.make_zeroed<Fingerprints>(bucket_count(members_max))) {}
  static std::size_t footprint(std::uint32_t members_max) {
    Footprint need;
    need.make_zeroed<Fingerprints>(front_count(members_max));
    need.make_zeroed<Fingerprints>(bucket_count(members_max));
    return need.total();
  }

  bool empty() const { return size_.load(std::memory_order_relaxed) == 0; }
  bool contains(const Endpoint& peer) const {
    if (empty()) return false;
    const Place place = place_of(peer);
    bool full = true;
    for (std::uint32_t& entry : place.bucket) {
      const std::uint32_t stored = std::atomic_ref(entry).load(std::memory_order_relaxed);
      if (stored == place.fingerprint) return true;
      full &= stored != 0;
    }
    return full && !place.front;
  }
  void add(const Endpoint& peer) {
    // Another shard may fill the front bucket in between.
    while (!contains(peer)) {
      const Place place = place_of(peer);
      if (replace(place.bucket, 0, place.fingerprint))
        size_.fetch_add(1, std::memory_order_relaxed);
    }
  }
  void remove(const Endpoint& peer) {
    if (empty()) return;
    const Place place = place_of(peer);
    // A full bucket stays full, because it also stands for the endpoints that did not fit.
    if (!place.front && !replace(place.bucket, 0, 0)) return;
    while (replace(place.bucket, place.fingerprint, place.front ? tombstone : 0))
      size_.fetch_sub(1, std::memory_order_relaxed);
  }

 private:
  using Fingerprints = std::array<std::uint32_t, 16>;
  struct Place {
    Fingerprints& bucket;
    std::uint32_t fingerprint;
    bool front = false;
  };
  // Marks a removed front entry. Freeing it would hide the bucket's endpoints in the main table.
  static constexpr std::uint32_t tombstone = 1;
  static std::size_t front_count(std::uint32_t members_max) {
    return members_max > compact_table_rows ? bucket_count(compact_table_rows) : 0;
  }
  // With members_max endpoints, five buckets in a million are full.
  static std::size_t bucket_count(std::uint32_t members_max) { return members_max / 4 + 16; }
  Place place_of(const Endpoint& peer) const {
    const std::uint64_t hash = hash_bytes(unmapped(peer.address).bytes(), peer.port);
    const std::uint32_t fingerprint = std::max(static_cast<std::uint32_t>(hash), tombstone + 1);
    if (!front_.empty()) {
      Fingerprints& bucket = front_[static_cast<std::size_t>((hash >> 32) * front_.size() >> 32)];
      if (replace(bucket, 0, 0) || replace(bucket, fingerprint, fingerprint))
        return {bucket, fingerprint, true};
    }
    return {buckets_[static_cast<std::size_t>((hash >> 32) * buckets_.size() >> 32)], fingerprint};
  }
  // Replaces the first entry that equals `from`. Returns false if there is none.
  static bool replace(Fingerprints& bucket, std::uint32_t from, std::uint32_t to) {
    return std::ranges::any_of(bucket, [&](std::uint32_t& stored) {
      const std::atomic_ref entry(stored);
      std::uint32_t expected = from;
      return entry.load(std::memory_order_relaxed) == from &&
             (from == to || entry.compare_exchange_strong(expected, to, std::memory_order_relaxed));
    });
  }

  std::span<Fingerprints> front_, buckets_;
  std::atomic<std::uint32_t> size_{0};
};

}  // namespace starling
