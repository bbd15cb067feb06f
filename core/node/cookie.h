// Cookies: who shows one has received something at its address, and may be told more than it asks
// with (wire/sync.h, wire/extension.h).
#pragma once

#include "core/node/shard_state.h"
#include "wire/digest_summary.h"

namespace starling {

// What the peers at this address have to show. Whichever shard gave it: all have the same key.
// Never zero.
SyncCookie cookie_for(const ShardState& shard, const IpAddress& address);
// Writes it into all rumours (wire/extension.h) among the messages of a datagram to this address.
void give_cookies(const ShardState& shard, MutableBytes body, const IpAddress& address);

}  // namespace starling
