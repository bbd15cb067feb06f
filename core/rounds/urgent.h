// The rounds of urgent news: who learns of a death passes it on in the same turn.
//
// To a few random members, and again to others every 20 ms, until each statement was sent as often
// as memberlist sends it; that spreads it. And to those that follow us in the order of their names'
// hashes, up to the third starling: whom chance has missed has three members before him who know.
// So a cluster of a million hears of a death in some milliseconds, and not in two seconds. Many at
// a time go in full packets. A shard that more arrives at than it gets through leaves it to others.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// At the end of a turn: what has become urgent in it.
void urgent_tick(ShardState& shard, Instant now);
// Its timer.
void urgent_due(ShardState& shard, Instant now);
// At the end of a turn, too. Gossip draws members, and a gateway passes news on once for all that
// it hosts: beside a few large ones hardly any reaches a member with an address of its own. There
// such followers are told whatever was queued in this turn.
void notify_lone_successors(ShardState& shard, Instant now);
// Another shard's, for those of our members that follow the node.
void notify_successors_for(ShardState& shard, const shard_messages::Urgent& mail);

}  // namespace starling
