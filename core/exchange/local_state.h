// Our own push/pull state as bytes: header, every listed node, Serf's state.
//
// protocol/memberlist section 6.11, protocol/serf section 7. Built at one instant, so that counts
// and contents agree however long it takes to send. Every shard writes what concerns its members
// into a part; shard 0 puts the parts together. A state that would be larger than peers take
// (EngineOptions::state_limits) has our own members and as many others as fit, drawn at random.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// What goes into a state.
struct StateWish {
  bool join = false;
  bool events_only = false;  // no members
  bool partial = false;      // of a large table a part will do: the peer goes on by digests
};
// A table up to this size is sent whole even to peers that need only a part.
inline constexpr std::uint32_t partial_nodes_max = 1'024;

// The message, type byte first, inside `room`. Empty when it does not fit. Holds what this shard
// knows, written to `part_buffer` first, and the parts of the other shards in node.gathering.
Bytes build_push_pull(ShardState& shard, const StateWish& wish, MutableBytes part_buffer,
                      MutableBytes buffer);
// What this shard adds to such a message: at most its share of what peers take, by the number of
// its members. `partial`: as in StateWish.
LocalStatePart write_local_state_part(ShardState& shard, bool partial, MutableBytes buffer);

}  // namespace starling
