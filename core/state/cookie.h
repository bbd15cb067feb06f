// Address validation cookies. A peer that echoes its cookie proves that it receives packets at its
// address, and may then get responses larger than its requests (wire/sync.h, wire/extension.h).
#pragma once

#include "core/state/shard_state.h"
#include "wire/digest_summary.h"

namespace starling {

// Returns the cookie that peers at `address` must echo. Never zero. All shards share one key, so
// any shard can validate it.
SyncCookie cookie_for(const ShardState& shard, const IpAddress& address);
// Writes the cookie for `address` into every extension message (wire/extension.h) in `body`.
void write_cookies(const ShardState& shard, MutableBytes body, const IpAddress& address);

}  // namespace starling
