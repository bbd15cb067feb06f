// KnownAlives: a cache that recognizes duplicate alive messages by their bytes.
//
// Most gossip is redundant. Checking it against the member's row costs several cache misses, plus a
// shard message if another shard owns the row. This cache stores, for each member, an 8-byte
// fingerprint of the alive message that matches its row. A message with the same bytes cannot
// change anything, so it is dropped without being decoded. On a miss the message is processed
// normally, so an eviction only costs time.
//
// Eight fingerprints share a cache line, which a keyed hash of the member's name selects. A full
// line evicts one of them. Two messages collide with probability at most 2^-45, and forcing a
// collision requires the secret key. The cache is shared by all shards of a node: each shard writes
// the fingerprints of its own members, and any thread may read.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "wire/base/types.h"

namespace starling {

class KnownAlives {
 public:
  KnownAlives(Arena& arena, std::uint32_t members_max, HashKey key);
  static std::size_t footprint(std::uint32_t members_max);

  // Memory used per member.
  static constexpr std::size_t member_bytes = cache_line_bytes / 5 + 1;

  // A keyed hash of a message. Compute it once, then pass it to contains and record.
  enum class Sum : std::uint64_t { none = 0 };
  Sum sum_of(Bytes message) const { return Sum{key_.of(as_text(message)) | (member_bits + 1)}; }

  void prefetch(NameHash subject) const { __builtin_prefetch(&line_of(key_.of(subject))); }
  // Call before record. Other shards may have read the line, so the write would otherwise stall.
  void prefetch_to_record(NameHash subject) const { prefetch_to_write(&line_of(key_.of(subject))); }
  // Returns true if this is the message last recorded for the member.
  bool contains(NameHash subject, Sum message) const;

  // Records the alive message that matches the member's row, so that further copies count as
  // duplicates. Only the shard that owns the member may call this.
  void record(NameHash subject, Sum message);
  // Removes the member's fingerprint, so that its next message is processed normally. Call when the
  // row is erased, or when the same message could have a different effect.
  void forget(NameHash subject);
  // Starts to use the whole cache; see compact_table_rows. Most fingerprints are lost. Any shard
  // may call this, repeatedly.
  void expand() {
    // Pairs with the load in lines_used().
    if (lines_used() != lines_.size())
      std::atomic_ref(lines_used_).store(lines_.size(), std::memory_order_relaxed);
  }

 private:
  static constexpr std::size_t fingerprints_per_line = 8;
  static constexpr std::uint32_t members_per_line = 5;  // on average
  // The low 16 bits identify the member, and the rest identify the message. 0 means free.
  using Fingerprint = std::uint64_t;
  struct alignas(cache_line_bytes) Line {
    std::array<Fingerprint, fingerprints_per_line> fingerprints;
  };
  static constexpr std::uint64_t member_bits = 0xffff;

  static std::size_t lines_for(std::uint32_t members_max);
  // Relaxed ordering suffices. A fingerprint publishes no other data, and a stale read is
  // equivalent to the message having arrived slightly earlier.
  static Fingerprint load(Fingerprint& fingerprint) {
    return std::atomic_ref(fingerprint).load(std::memory_order_relaxed);
  }
  static void store(Fingerprint& fingerprint, Fingerprint value) {
    std::atomic_ref(fingerprint).store(value, std::memory_order_relaxed);
  }
  // Pairs with the store in expand(). A stale value has the effect of a stale fingerprint.
  std::size_t lines_used() const {
    return std::atomic_ref(lines_used_).load(std::memory_order_relaxed);
  }
  Line& line_of(std::uint64_t keyed_hash) const {
    return lines_[static_cast<std::size_t>(((keyed_hash >> 32) * lines_used()) >> 32)];
  }
  // Never returns 0, because sum_of sets the lowest bit of the message part.
  static Fingerprint fingerprint_of(std::uint64_t keyed_hash, Sum message) {
    return (static_cast<std::uint64_t>(message) & ~member_bits) | (keyed_hash & member_bits);
  }

  HashKey key_;
  std::span<Line> lines_;
  mutable std::size_t lines_used_;
};

}  // namespace starling
