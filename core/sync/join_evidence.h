// Derives JoinEvidence (core/api/counters.h) from push/pulls and digest exchanges. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Call these for the header of a received state, for each of its rows, and at its end.
void note_state_header(SyncState& sync, Instant now, Session& session);
void note_state_row(ShardState& shard, Session& session, const NodeState& row);
void note_state_end(ShardState& shard, const Session& session);
// Call after a served push/pull. If its sample has started a load, makes the requester's gossip
// address the load's source and returns true. The caller must then start a digest exchange.
bool load_from_requester(SyncState& sync, const Session& session);

// Call for each digest summary that this node has requested.
void note_summary(SyncState& sync, Instant now, const Endpoint& peer, const DigestSummary& theirs);
// Call when a digest exchange has run to its end.
void note_tables_reconciled(SyncState& sync, Instant now);

}  // namespace starling
