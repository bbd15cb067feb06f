// Taking members in, and letting them go: what makes a hosted member an ordinary one.
//
// Its first alive message, its wish to leave, and its sudden end. Of that its host may say nothing:
// from then on the member is a row that nobody answers for, and is found dead by probing. Or it
// says so itself.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

enum class HostProblem : std::uint8_t {
  none,
  already_hosted,
  no_place,    // hosted_max is reached, or the slab of names is full
  table_full,  // no row left
  name_taken,  // somebody else is alive under this name
};
std::string_view to_text(HostProblem problem);

// Starts a member; its alive message is queued. The member is as `validate` wants it. On a shard
// that is not its home only the name is noted.
HostProblem host(ShardState& shard, Instant now, const HostedView& member);
// The same for a member whose place was chosen by another shard.
HostProblem host_at(ShardState& shard, Instant now, HostedId id, const HostedView& member);

// The member ends without a word. Called at its home, which tells the other shards.
void abandon(ShardState& shard, Hosted& member);
// The same, and another hosted member declares it dead.
void declare_dead(ShardState& shard, Instant now, Hosted& member);

}  // namespace starling
