// What a shard keeps for reconciliation with peers of this kind: the digest of its rows, and the
// exchange it runs.
//
// Part of a Node; what happens with it is in sync_tick. Of several shards each keeps the digest of
// its own rows, and shard 0 runs the exchange.
#pragma once

#include <array>
#include <optional>

#include "core/api/options.h"
#include "core/base/token_bucket.h"
#include "core/digest/exchange.h"
#include "core/node/session_pool.h"
#include "core/swim/slot.h"
#include "wire/digest_summary.h"

namespace starling {

struct SyncState {
  SyncState(Arena& arena, const EngineOptions& options, Instant start);
  static std::size_t footprint(const EngineOptions& options);
  // The longest message that an exchange sends.
  static std::size_t space(const EngineOptions& options);
  // Whether these options allow it: datagrams and names of a usual size, not switched off.
  static bool possible(const EngineOptions& options);

  DigestTable digest;
  Exchange exchange;
  // News of large exchanges is not gossiped on: everybody finds it in the same way.
  TokenBucket gossip_allowance;
  Slot heartbeats = no_slot;   // the row that a RowDigest looks after now
  SyncHeader left_question{};  // the last of exchange/left_sync.h, by which its answers are known
  bool reported = true;        // the outcome of the exchange was taken note of

  // The rows before this slot are in the digest's cells; see sync_cells.h.
  std::uint32_t celled_end = UINT32_MAX;
  std::uint32_t cell_changes = 0;  // since somebody was seen to read the cells
  std::uint32_t cell_reads = 0;    // NodeView::cell_reads at that time
  // An exchange that waits for the cells of all shards.
  struct Waiting {
    Endpoint peer;
    SyncCookie cookie;
    Instant until;
  };
  std::optional<Waiting> waiting;

  // Peers that were asked where they stand: one now and then, and those that a large table is to
  // join with. More joins at a time go ahead without knowing.
  struct Ask {
    bool used = false;
    bool periodic = false;
    std::uint8_t tries_left = 0;  // it is of this kind: no answer means that a datagram was lost
    SequenceNumber sequence{};
    Endpoint peer;
    DialOptions dial;  // of a join
    // Of a join without streams that has had its answer, and now waits for the peer's clocks.
    std::optional<DigestSummary> digest_summary{};
    Instant due{};
  };
  std::array<Ask, 16> asks;
  // A join without streams that ends with the exchange under way.
  std::optional<DialOptions> joins;
  // A new primary key makes other marks. Until all rows are in under it, those from this slot on
  // are not, and the digest says nothing to anybody.
  std::uint32_t digested_end = UINT32_MAX;
  bool complete() const { return digested_end == UINT32_MAX; }
  Instant quiet_until{};  // no exchange before: peers have yet to change their key

  Instant full_due{};  // no full push/pull with a periodic peer before

  // "This is where I stand" says nothing while other shards are still at what came before it. One
  // that comes in, or goes out, waits here until each of them has said that it is through.
  struct Held {
    std::uint64_t number = 0;   // names it among the shards; 0: unused
    std::uint32_t missing = 0;  // shards that have not answered, as a bit mask
    bool outgoing = false;
    Endpoint peer;
    std::array<std::byte, sync_finished_bytes> message;
  };
  std::array<Held, 16>
      held;  // one for each peer that compares at this moment; the oldest gives way
  std::uint64_t held_count = 0;

  // Event buffers that were exchanged by a stream last. They may stay different, because one side
  // joined later.
  struct EventDifference {
    std::uint32_t ours = 0, theirs = 0;
    bool listed = false;  // the last difference was left to lists
  } event_difference;
};

}  // namespace starling
