// Adds and removes hosted members.
//
// A hosted member starts with an alive message, like any other member. Besides a graceful leave
// (leave.h), it can end in two ways. The node can abandon it silently, so that its pings go
// unanswered and probes detect the failure. Or the node can declare it dead.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Like host(), but with the id that another shard has assigned.
HostError host_at(MembershipState& membership, Instant now, HostedId id, const HostedView& member);

// Stops hosting `member` without notifying peers. Call on the owner shard, which notifies the other
// shards.
void abandon(MembershipState& membership, Hosted& member);
// Like abandon(), but also broadcasts a dead message from another hosted member.
void declare_dead(MembershipState& membership, Instant now, Hosted& member);

// Reports the completion of a commands::Host.
void complete_host_command(ShardState& shard, Instant now, std::uint64_t request_id,
                           HostError error);

}  // namespace starling
