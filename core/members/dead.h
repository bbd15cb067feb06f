// Handles dead messages: failures, graceful leaves, and false reports about hosted members.
//
// See protocol/memberlist section 10.4. If the sender is also the subject, the member has left.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// `ticket` identifies the waiter for the broadcast of a hosted member's leave, or is 0.
void apply_dead(ShardState& shard, Instant now, const Dead& dead, Ticket ticket);
// Marks a member as dead on this node only, without a broadcast. Such an "unconfirmed death" is
// used when too few voters responded to the quorum probe.
void apply_unconfirmed_death(ShardState& shard, Instant now, const Dead& dead);
// Returns the number of addresses with a recent unconfirmed death, at most 16.
std::uint32_t unconfirmed_death_addresses(const ShardState& shard, Instant now);
// Whether the member died after this node's latest unconfirmed death. Only then is its death
// certain to be a confirmed one, which may be sent to peers.
bool death_is_confirmed(const ShardState& shard, Slot slot);

}  // namespace starling
