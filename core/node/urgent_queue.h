// Urgent news: deaths, and returns from death. They do not wait for the ticks of gossip.
//
// Who learns of one tells others at once, see rounds/urgent.h; here it is only noted. A statement
// is sent as often as any other, and sooner.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// How soon the failure of a member is to be known: as it says itself, or as our options say of
// those that say nothing.
DetectTime detect_time(const ShardState& shard, Slot slot);

// What was queued about the subject is urgent, unless there was much to say about it just now.
void make_urgent(ShardState& shard, Instant now, Subject subject);

// The member has come, or has other tags. If it has a time, it is not to wait until a long list of
// followers is read again. `came`: it was not there before, or had failed or left.
// Bound: Following::newcomers; further ones wait for the reading.
void meet_soon(ShardState& shard, Slot slot, bool came);

// The member is back: if we watch it, it is asked in this turn, and not when the dead are told.
void watch_again(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
