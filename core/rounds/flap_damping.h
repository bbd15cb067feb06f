// Flap damping: a member that is declared dead twice within a minute checks that it is reachable.
//
// A member with heavy inbound packet loss is declared dead, refutes, and is declared dead again;
// each cycle is broadcast to the whole cluster. After its second death within a minute, the member
// refutes and asks 16 random peers to ping it (a quorum probe of itself). If fewer than 25% of
// those pings succeed, it does not refute the next death. It repeats the check after 1, 2, 4, 4,
// ... seconds until it is reachable or a minute has passed. A member in dry-run mode or without a
// detection time always refutes immediately, as in memberlist.
//
// A dead message that arrives during the check waits for the result. An accusation in a push/pull
// is not refuted while this node receives no datagrams (members/suspect.cc).
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// Timer handler. Starts the next reachability check.
void flap_damping_due(ShardState& shard, Instant now);
void flap_damping_on_result(ShardState& shard, Instant now, const QuorumTally& tally);
// Restarts a check that was canceled because the shard stalled or was overloaded. If a refutation
// is pending, the check counts as failed, so that the delay stays bounded.
void flap_damping_on_no_result(ShardState& shard, Instant now);

}  // namespace starling
