// Host failure: when a member fails, checks whether the other members at its address have failed
// too.
//
// A gateway can host thousands of members, but only those with a detection time receive heartbeats.
// When one of those fails, each shard scans its rows for others at the same address. A quorum probe
// then sends pings without a name to that address. A member is declared dead only once the address
// has been unresponsive for half of the member's detection time, or for one second if it has none.
// The member with the shortest timeout (the witness) is probed first. The scan runs in batches: a
// million rows take about a hundred polls. Members in dry-run mode, and addresses that do not fit
// in HostFailures, are left to SWIM.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

void check_host_failure(ShardState& shard, Instant now,
                        const shard_messages::HostSuspected& suspected);
// Timer handler. Scans the next batch of rows.
void host_failure_due(ShardState& shard, Instant now);
void host_failure_on_result(ShardState& shard, Instant now, Slot witness, QuorumResult result);
// Starts a push/pull with the node of a member that has refuted its death. The push/pull shows that
// node which of its other members were also declared dead, so that they refute too.
void resync_recovered_host(ShardState& shard, Instant now, Slot returned);

}  // namespace starling
