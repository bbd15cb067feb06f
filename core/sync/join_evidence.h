// Derives JoinEvidence (core/api/counters.h) from push/pulls and pulls. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Call these for the header of a received state, for each of its rows, and at its end.
void note_state_header(SyncState& sync, Session& session);
void note_state_row(ShardState& shard, Session& session, const NodeState& row);
void note_state_end(ShardState& shard, const Session& session);
// Call after a served push/pull. If its sample has started a load, makes the requester's gossip
// address the load's source and returns true. The caller must then start a pull.
bool load_from_requester(SyncState& sync, const Session& session);

// Call when this node has pulled the whole table of the peer that sent `theirs`, or has an equal
// one. The table is loaded if that of the peer was.
void note_table_pulled(SyncState& sync, const DigestSummary& theirs);

}  // namespace starling
