// Finds the members that have left among those that this node shows as failed.
//
// Digests hold the living. A node that has missed a leave intent, which is gossiped once, would
// show the member as failed for a day, and full push/pulls, which tell it, are rare in a large
// cluster. So whenever a peer of this kind was asked where it stands, it is asked about some of the
// failed, too, by name, and tells of whom Serf knows that they have left. Costs, while anybody is
// shown as failed, a few datagrams in a push/pull interval.
#pragma once

#include "core/node/shard_state.h"
#include "wire/sync.h"

namespace starling {

// Members asked about at a time, by each shard.
inline constexpr std::uint32_t failed_asked_max = 64;

// Front shard: every shard asks the peer about its own. `cookie`: what the peer gave us.
void ask_who_has_left(ShardState& shard, Instant now, const Endpoint& peer, SyncCookie cookie);
// This shard does; the exchange of `question` names the answers.
void ask_about_failed(ShardState& shard, Instant now, const SyncHeader& question,
                      const Endpoint& peer);
// Whether a message answers the last question.
bool tells_who_has_left(const ShardState& shard, const SyncMessage& message);

}  // namespace starling
