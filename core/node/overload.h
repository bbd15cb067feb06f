// Whether a shard keeps up with its work, and so may say something about others.
//
// A shard that is overloaded hears answers too late and takes everybody for dead, and each of its
// accusations is more work for all. So whoever is late starts no suspicions and ends none. Late is:
// a turn that comes half a probe time-out later than it was asked for, or probes that are overdue
// by that; for a probe time-out from then on, in which what had waited is answered. So is one that
// is handed full bursts all the time (Node::overrun). And news must not grow faster than they can
// be sent: while more waits than goes out in the time of a suspicion, further suspicions are
// neither started nor passed on. Members that are really gone are found again.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// At the beginning of a turn, before anything of it is done.
void note_turn(ShardState& shard, Instant now);
// Something was due at `due`, and is only done now.
void note_delay(ShardState& shard, Instant now, Instant due);

bool keeps_up(const ShardState& shard, Instant now);
// Whether what waits to be gossiped will have been sent before a suspicion ends.
bool news_drain(const ShardState& shard);

}  // namespace starling
