// The private state of core/sync on one shard.
#pragma once

#include "core/event_gossip/event_gossip.h"
#include "core/membership/membership.h"
#include "core/sync/digest_sync_state.h"
#include "core/sync/left_listed.h"
#include "core/sync/messages.h"
#include "core/sync/session_pool.h"
#include "core/sync/sync.h"

namespace starling {

enum class SyncTimer : std::uint32_t {
  push_pull,
  pull,
  sync_request,
  reconnect,
  survey,
  count,
};

// Push/pull states that are being merged.
struct Merging {
  std::uint32_t epoch = 0;        // identifies one merge
  std::span<std::uint32_t> left;  // by slot: the epoch in which the member was listed as left
  LeftListed left_unknown;        // names listed as left that have no row
};

// Assembles the local state from the parts of all shards.
struct LocalStateGather {
  std::uint64_t request = 0;  // the number of shard 0's last request for this shard's part
  bool writing = false;       // that part is incomplete
  std::span<const LocalStatePart*> parts;  // by shard, if there are several; shard 0 only
};

// The transfer of a table that is too large for one push/pull; see join_evidence.h.
struct TableLoad {
  Endpoint source;                  // the peer that sent the sample
  std::uint64_t cluster = 0;        // the rows in its table
  std::uint32_t rows = 0;           // in the table after the last comparison
  std::uint32_t loading_peers = 0;  // consecutive comparisons that have added no row
  std::uint64_t loaded_rows = 0;  // the largest table of a loaded peer that this node has received
};

// See event_survey.h. It runs while its timer is armed.
struct EventSurvey {
  Instant until = Instant::max();
  std::uint32_t cursor = 0;  // see LogListener::peer_after()
  std::uint8_t asked = 0;
  bool repeats = false;  // for the events that have arrived since its start
};

struct SyncState {
  SyncState(const ComponentSetup& setup, MembershipState& its_membership,
            EventGossipState& its_event_gossip);

  ShardState& shard;
  MembershipState& membership;
  EventGossipState& event_gossip;
  const ComponentTimers<SyncTimer> timer;

  Sessions sessions;
  // The index of the session at which continue_streams() resumes; nullopt if it has no work.
  std::optional<std::uint32_t> next_session;
  Merging merging;
  TableLoad table_load;
  EventSurvey survey;
  bool established = false;  // see commands::Establish
  events::JoinProgress join_reported{.shard = std::to_underlying(shard.id)};
  LocalStateGather local_state_gather;
  std::optional<DigestSyncState> digest_sync;  // empty if ShardState::digests is

  TimerId session_timer(std::uint32_t i) const { return timer.indexed(i); }
};

}  // namespace starling
