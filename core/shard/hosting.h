// Adds and removes hosted members.
//
// A hosted member starts with an alive message, like any other member. Besides a graceful leave
// (leave.h), it can end in two ways. The node can abandon it silently, so that its pings go
// unanswered and probes detect the failure. Or the node can declare it dead.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

enum class HostError : std::uint8_t {
  none,
  already_hosted,
  limit_reached,  // hosted_max is reached, or the name slab is full
  table_full,     // the member table has no free row
  name_taken,     // a live member at another address has this name
};
std::string_view to_text(HostError error);

// Starts hosting `member`, which must pass validate(), and queues its alive message. A shard that
// does not own the member only records its name.
HostError host(ShardState& shard, Instant now, const HostedView& member);
// Like host(), but with the id that another shard has assigned.
HostError host_at(ShardState& shard, Instant now, HostedId id, const HostedView& member);

// Stops hosting `member` without notifying peers. Call on the owner shard, which notifies the other
// shards.
void abandon(ShardState& shard, Hosted& member);
// Like abandon(), but also broadcasts a dead message from another hosted member.
void declare_dead(ShardState& shard, Instant now, Hosted& member);

}  // namespace starling
