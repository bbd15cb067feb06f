// Dead messages: members that failed, members that left, and lies about ourselves.
//
// protocol/memberlist section 10.4. A message whose sender is its subject means that it left.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// `ticket`: who waits for the broadcast of our own leave; 0 otherwise.
void apply_dead(ShardState& shard, Instant now, const Dead& dead, Ticket ticket);
// What we believe and cannot prove: it is not passed on.
void apply_dead_quietly(ShardState& shard, Instant now, const Dead& dead);
// At how many addresses somebody has failed in that way lately; sixteen at most.
std::uint32_t addresses_given_up(const ShardState& shard, Instant now);
// Of a dead member: whether it has surely not failed in that way, so that others may be told.
bool death_is_confirmed(const ShardState& shard, Slot slot);

}  // namespace starling
