// QueryBuffer: the set of recent queries, which rejects duplicates by Lamport time and id.
//
// protocol/serf section 10. Concurrent senders choose the same time, so all times share one ring of
// entries with a hash index. Owned by one shard and called on its thread.
//
// Bounds: `queries_max` entries from the arena. A further query replaces the entry that arrived
// first, and times up to that entry's are rejected from then on, so no query is accepted twice.
// accept() takes expected constant time.
#pragma once

#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/serf/lamport.h"
#include "wire/base/types.h"

namespace starling {

struct QueryBufferLimits {
  std::uint32_t slots = 512;  // the most recent Lamport times, which gossip may carry
  std::uint32_t queries_max = 8192;
};

class QueryBuffer {
 public:
  enum class Verdict : std::uint8_t {
    fresh,        // rebroadcast unless the query forbids it; then filter, ack and deliver
    duplicate,    // seen before
    too_old,      // older than `slots` times, the snapshot or the join
    forgotten,    // an entry of its time or a later one was replaced, so it may be a duplicate
    implausible,  // its time is implausibly far ahead; see lamport.h
  };

  // The clock starts at 1, as in Serf.
  QueryBuffer(Arena& arena, QueryBufferLimits limits, HashKey key);
  static std::size_t footprint(QueryBufferLimits limits);

  // Witnesses the time of a received or sent query, then checks and stores its id. A query that
  // `is_new` by other evidence is never `too_old`.
  Verdict accept(LamportTime time, std::uint32_t id, bool is_new = false);
  bool contains(LamportTime time, std::uint32_t id) const;

  LamportTime time() const { return clock_.time(); }
  // Witnesses a peer's clock from a push/pull.
  void witness_clock(LamportTime remote) { clock_.witness_clock(remote); }
  // Adopts the clock of the cluster being joined.
  void join_clock(LamportTime remote) { clock_.join_clock(remote); }
  // Witnesses a time from the snapshot.
  void witness(LamportTime seen) { clock_.witness(seen); }
  // Rejects queries before `minimum` from now on. Ignores a lower or implausible value.
  void raise_minimum(LamportTime minimum);

 private:
  // The index of an entry plus one; zero ends a chain.
  using Link = std::uint32_t;
  struct Entry {
    LamportTime time{};
    std::uint32_t id = 0;
    Link earlier = 0;  // in the same bucket
  };
  Link& bucket(LamportTime time, std::uint32_t id) const;
  void store(LamportTime time, std::uint32_t id);

  std::span<Entry> entries_;
  std::span<Link> buckets_;  // the latest entry of each
  std::uint64_t stored_ = 0;
  std::uint32_t slots_;
  HashKey key_;
  LamportClock clock_;
  LamportTime minimum_{};
  LamportTime kept_from_{};  // no entry of this time or a later one was replaced
};

}  // namespace starling
