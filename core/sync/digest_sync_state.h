// The state of anti-entropy with starling peers: pending requests and the running pull.
//
// The logic is in digest_sync.h. Each shard keeps the digest of its own rows
// (state/digest_state.h) and pulls them.
#pragma once

#include <array>
#include <optional>

#include "core/api/options.h"
#include "core/base/token_bucket.h"
#include "core/digest/pull.h"
#include "core/sync/messages.h"
#include "core/sync/session_pool.h"
#include "core/sync/sync_trigger.h"
#include "wire/digest_summary.h"

namespace starling {

struct DigestSyncState {
  DigestSyncState(const EngineOptions& options, Instant start)
      : trigger({.probe_interval = options.swim.probe_interval,
                 .push_pull_interval = options.swim.push_pull_interval,
                 .shards = options.shards}),
        gossip_allowance({.bytes_per_second = 4'096, .burst = std::chrono::seconds(1)}, start) {}

  SyncTrigger trigger;
  // Limits the gossip of pulled rows. Peers find large differences through their own pulls.
  TokenBucket gossip_allowance;
  // This shard's part of the latest pull, and Counters::members_refused at its start.
  Pull pull;
  sync_messages::PullStart started;
  std::uint64_t refused_before = 0;
  std::optional<std::pair<SyncCookie, std::uint32_t>> left_request;  // its cookie and id

  // Only shard 0 uses the remaining fields.
  struct Running {
    PullSource source;
    bool completed = true;  // on all shards that have ended
  };
  std::optional<Running> running;

  // A pending request for a peer's digest summary, sent periodically or before a node with a large
  // table joins. If all entries are in use, further joins proceed without a summary.
  struct SummaryRequest {
    bool used = false;
    // `periodic` also compares events and left members. SyncTrigger starts `differing`.
    enum Cause : std::uint8_t { join, periodic, differing, invited } cause = join;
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
  // The options of a join without streams. That join completes when the running pull ends.
  std::optional<DialOptions> joins;

  Instant full_due{};  // earliest time for a periodic full push/pull

  // This node's and the peer's event checksums at the last events-only push/pull, which is not
  // repeated while both are unchanged. They can differ permanently if one side joined later.
  struct EventDifference {
    std::uint32_t ours = 0, theirs = 0;
    bool compared = false;  // the last repair attempt was a comparison, not a push/pull
  } event_difference;
};

}  // namespace starling
