// Requests and serves member updates that were announced by id (IHAVE and IWANT).
//
// Gossip between starling peers announces which member changed, without the new data
// (core/state/member_announce.h). A node with an older or missing row requests the update from the
// announcer, and retries with the most recent announcer. The response is an ordinary alive message
// built from the row. It is larger than the request, so the requester must echo the cookie. Each
// shard handles its own members and forwards the other ids to their owners.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Sends the member requests that are due, including retries. Also the timer handler.
void request_member_updates(MembershipState& membership, Instant now);

}  // namespace starling
