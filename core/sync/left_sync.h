// Finds out which of the members that this node shows as failed have actually left.
//
// Digests cover only live members. A node that misses a leave intent, which is gossiped once, would
// show the member as failed for a day. A full push/pull corrects that, but is rare in a large
// cluster. After each digest comparison, this node therefore sends the starling peer the names of
// some failed members, and the peer replies with those that have left. While any member is failed,
// this costs a few datagrams per push/pull interval.
#pragma once

#include "core/sync/state.h"
#include "wire/sync.h"

namespace starling {

// Maximum failed members per request and shard.
inline constexpr std::uint32_t left_requests_max = 64;

// Makes every shard query the peer about its own failed members. `cookie` is the one that the peer
// issued. Shard 0 only.
void request_left_members(SyncState& sync, Instant now, const Endpoint& peer, SyncCookie cookie);
// Queries the peer about this shard's failed members. Responses carry the header's exchange id.
void request_left_members_of_shard(SyncState& sync, Instant now, const SyncHeader& request,
                                   const Endpoint& peer);
// Returns whether the message is a response to the latest such query.
bool is_left_response(const SyncState& sync, const SyncMessage& message);

}  // namespace starling
