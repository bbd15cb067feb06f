// Requests and serves member updates that were announced by id (IHAVE and IWANT).
//
// Gossip between starling peers announces which member changed, without the new data
// (core/node/member_announce.h). A node with an older or missing row requests the update from the
// announcer, and retries with the most recent announcer. The response is an ordinary alive message
// built from the row. It is larger than the request, so the requester must echo the cookie. Each
// shard handles its own members and forwards the other ids to their owners.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Handles an IHAVE. `announcer` holds the sender's endpoint and the cookie that it issued.
void apply_member_ihave(ShardState& shard, Instant now, const WantList::Announcer& announcer,
                        const MemberIHave& message);
// Handles an IWANT. `requester` holds the sender's endpoint and the cookie that it echoed.
void serve_member_iwant(ShardState& shard, const WantList::Announcer& requester,
                        const MemberIWant& message);
// Sends the member requests that are due, including retries. Also the timer handler.
void request_member_updates(ShardState& shard, Instant now);

}  // namespace starling
