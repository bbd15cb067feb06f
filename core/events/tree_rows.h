// Keeps the TreeTable in step with the member table.
//
// A change to a row costs constant time. Each node prefers different candidates in a large branch,
// which spreads the work of relaying. When a branch loses a candidate and has other members, a scan
// of the rows refills it in small steps.
#pragma once

#include "core/events/state.h"

namespace starling {

// Sets this node's position from the metadata of its first member. Callable on any shard.
void set_own_tree_position(LogState& state, Bytes meta);
// Adds, moves or removes the member in `slot`, according to its row. Idempotent.
void update_tree_row(LogState& state, Slot slot);
// Call at the end of each poll. Continues the scan, and sends changed branches to the other shards.
// Returns when the remaining work is due, or Instant::max().
Instant maintain_tree(LogState& state, Instant now);

}  // namespace starling
