// QueryBuffer: the ring of recent queries, which rejects duplicates by Lamport time and id.
//
// protocol/serf section 10. A slot holds the ids of one time, and a newer time that maps to the
// slot replaces them. Owned by one shard and called on its thread.
//
// Bounds: `slots` times `ids_per_slot_max` ids from the arena. Further queries of a time whose slot
// is full are rejected (`full`), so a query can be lost but never circulates forever. accept() is
// O(ids of one time).
#pragma once

#include <span>

#include "core/base/arena.h"
#include "core/serf/lamport.h"
#include "wire/base/types.h"

namespace starling {

struct QueryBufferLimits {
  std::uint32_t slots = 512;
  std::uint32_t ids_per_slot_max = 64;
};

class QueryBuffer {
 public:
  enum class Verdict : std::uint8_t {
    fresh,           // rebroadcast unless the query forbids it; then filter, ack and deliver
    duplicate,       // seen before
    too_old,         // older than the ring
    before_minimum,  // older than the snapshot or the join
    full,            // too many ids at one time
    implausible,     // its time is implausibly far ahead; see lamport.h
  };

  // The clock starts at 1, as in Serf.
  QueryBuffer(Arena& arena, QueryBufferLimits limits);
  static std::size_t footprint(QueryBufferLimits limits);

  // Witnesses the time of a received or sent query, then checks and stores its id. The minimum does
  // not apply to a query that `is_new` by other evidence.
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
  struct RingSlot {
    LamportTime time{};
    std::uint32_t count = 0;  // zero: empty
  };

  std::span<RingSlot> slots_;
  std::span<std::uint32_t> ids_;  // ids_per_slot_max_ for each slot
  std::uint32_t ids_per_slot_max_;
  LamportClock clock_;
  LamportTime minimum_{};
};

}  // namespace starling
