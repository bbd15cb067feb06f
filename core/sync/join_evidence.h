// Derives JoinEvidence (core/api/counters.h) from push/pulls and pulls. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Call these for the header of a received state, for each of its rows, and at its end.
void note_state_header(SyncState& sync, Session& session);
void note_state_row(SyncState& sync, Session& session, const NodeState& row);
void note_state_end(SyncState& sync, const Session& session);
// Call if a full shard queue has dropped a row. The state then counts as a sample.
void note_row_dropped(SyncState& sync, Session& session);
// Call after a served push/pull. If its sample has started a load, makes the requester's gossip
// address the load's source and returns true. The caller must then start a pull.
bool load_from_requester(SyncState& sync, const Session& session);

// Call before the pull of a join without streams.
void note_join_by_pull(SyncState& sync, const Endpoint& peer, const DigestSummary& theirs);
// Call when this node has pulled the whole table of the peer that sent `theirs`, or has an equal
// one. The table is loaded if that of the peer was.
void note_table_pulled(SyncState& sync, const DigestSummary& theirs);
// Whether so many pulls have added no row that only the awaited peers can still be loaded.
bool found_no_loaded_peer(const SyncState& sync);

}  // namespace starling
