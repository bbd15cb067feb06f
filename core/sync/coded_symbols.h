// Builds the digest's coded symbols on demand and drops them while they are unused (rateless IBLT:
// Yang, Gilad, Alizadeh 2024).
//
// Each row contributes one term (a hash of its content) to the digest. A row change removes the old
// term and adds a new one, and each of the two touches about fifteen coded symbols. That costs more
// than all other work for an update, yet only an exchange between differing tables reads the
// symbols. A shard therefore maintains them only while that is cheaper than a rebuild. It drops
// them once a quarter of its rows (at least 4,096) have changed without a read, and rebuilds them
// on request, one batch per poll. A small table is rebuilt in a single poll, so a node with one
// shard starts without symbols.
//
// Each shard maintains its own symbols on its own thread. A shard that needs the symbols of all
// shards sends a request to the others and retries shortly afterwards.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Whether the symbols of all shards are ready to read. If not, starts building them.
bool coded_symbols_ready(SyncState& sync, Instant now);
// Adds the next batch of member table rows to this shard's coded symbols, which anti-entropy uses
// to find differing rows. Schedules another call if rows remain.
void build_coded_symbols(SyncState& sync, Instant now);

}  // namespace starling
