// The state of anti-entropy with starling peers: pending requests and the running exchange.
//
// The logic is in digest_sync.h. Each shard keeps the digest of its own rows
// (state/digest_state.h), and shard 0 runs the exchange.
#pragma once

#include <array>
#include <optional>

#include "core/api/options.h"
#include "core/base/token_bucket.h"
#include "core/digest/exchange.h"
#include "core/swim/slot.h"
#include "core/sync/session_pool.h"
#include "core/sync/sync_trigger.h"
#include "wire/digest_summary.h"

namespace starling {

struct DigestSyncState {
  DigestSyncState(Arena& arena, const EngineOptions& options, Instant start);
  static std::size_t footprint(const EngineOptions& options);
  // Returns the maximum size of an exchange message.
  static std::size_t space(const EngineOptions& options);

  Exchange exchange;
  SyncTrigger trigger;
  // Limits the gossip of rows learned in an exchange. Peers find large differences through their
  // own exchanges.
  TokenBucket gossip_allowance;
  // header of the last request sent by sync/left_sync.h, used to recognize its responses
  SyncHeader left_request{};
  bool reported = true;  // the outcome of the exchange has been reported

  // An exchange that waits for the coded symbols of all shards.
  struct Waiting {
    Endpoint peer;
    SyncCookie cookie;
    Instant until;
  };
  std::optional<Waiting> waiting;

  // A pending request for a peer's digest summary, sent periodically or before a node with a large
  // table joins. If all entries are in use, further joins proceed without a summary.
  struct SummaryRequest {
    bool used = false;
    bool periodic = false;
    bool tables_only = false;  // started by SyncTrigger; compares neither events nor left members
    // retries; set for a starling peer, whose silence implies packet loss
    std::uint8_t tries_left = 0;
    SequenceNumber sequence{};
    Endpoint peer;
    DialOptions dial;  // join only
    // Set if a join without streams has received the summary and now waits for the peer's clocks.
    std::optional<DigestSummary> digest_summary{};
    Instant due{};
  };
  std::array<SummaryRequest, 16> summary_requests;
  // The options of a join without streams. That join completes when the running exchange ends.
  std::optional<DialOptions> joins;
  // no exchange starts before this time, so that peers can change their key too
  Instant quiet_until{};

  Instant full_due{};  // earliest time for a periodic full push/pull

  // The last message of an exchange carries the final digest, which is meaningless while other
  // shards are still applying earlier messages. That message, inbound or outbound, is held here
  // until all shards have acknowledged a barrier (sync_messages::SyncBarrier).
  struct Held {
    std::uint64_t number = 0;   // barrier number; 0 if unused
    std::uint32_t missing = 0;  // bit mask of the shards that have not acknowledged
    bool outgoing = false;
    Endpoint peer;
    std::array<std::byte, sync_finished_bytes> message;
  };
  // One entry per peer with a running exchange. The oldest entry is evicted.
  std::array<Held, 16> held;
  std::uint64_t held_count = 0;

  // This node's and the peer's event checksums at the last events-only push/pull, which is not
  // repeated while both are unchanged. They can differ permanently if one side joined later.
  struct EventDifference {
    std::uint32_t ours = 0, theirs = 0;
    bool listed = false;  // the last repair attempt used an id list, not a push/pull
  } event_difference;
};

}  // namespace starling
