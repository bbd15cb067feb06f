// The cells of the digest: there when an exchange wants them, and otherwise not kept up to date.
//
// The problem: a row's change costs some fifteen cells in each of two symbols, more than everything
// else that a news costs, and only an exchange between different tables reads them. The idea: the
// cells are kept as long as that is cheaper than to make them anew. When as many rows have changed
// as a quarter of the table, and nobody has read a cell meanwhile, a shard lets its cells go; who
// wants them has them made from the rows, a portion in a turn. A small table has them at once, so a
// node with one shard starts without.
//
// Called on the shard that owns the node. With several shards each looks after its own; whoever
// needs them asks the others by mail, and tries again a little later.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// A row has changed: the cells may not be worth their cost any more.
void note_cell_change(ShardState& shard);
// Whether the cells of all shards can be read now. If not, they are on their way.
bool cells_ready(ShardState& shard, Instant now);
// Goes on making this shard's cells; arms its own timer while rows are left.
void gather_cells(ShardState& shard, Instant now);

}  // namespace starling
