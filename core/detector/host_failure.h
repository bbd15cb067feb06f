// Host failure: when a member fails, checks whether the other members at its address have failed
// too.
//
// A gateway can host thousands of members, but only those with a detection time receive heartbeats.
// When one of those is unresponsive, each shard scans its rows for others at the same address. A
// quorum probe then sends pings without a name to that address. A member is declared dead only once
// the address has been unresponsive for half of the member's detection time, or for one second if
// it has none. The member with the shortest timeout (the witness) is probed first. The scan runs in
// batches: a million rows take about a hundred polls. Members in dry-run mode, and addresses that
// do not fit in HostFailures, are left to SWIM, as are members with a timeout above 2 s. After a
// process exit, all members at the address are declared dead at once.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Starts the check of an address on all shards.
void suspect_host(DetectorState& detector, Instant now,
                  const detector_messages::HostSuspected& suspected);
// Call when a member has died. If it may be a gateway with a detection time, starts the check of
// its address, because gossip can lose some of the many deaths that its observers declare.
void suspect_host_of(DetectorState& detector, Instant now, Slot dead);
// Records an ack from an address that several observed members share.
void record_host_ack(DetectorState& detector, Instant now, const Endpoint& at);
// Call before a quorum probe of a member that shares its address. If the whole address is silent,
// the first such member gets its probe and starts the check of the address. For the others this
// returns false, so that a paused gateway does not receive a probe for each of its members.
bool admit_member_probe(DetectorState& detector, Instant now,
                        const detector_messages::HostSuspected& suspected);

// Starts the check of an address on this shard.
void check_host_failure(DetectorState& detector, Instant now,
                        const detector_messages::HostSuspected& suspected);
// Timer handler. Scans the next batch of rows.
void host_failure_due(DetectorState& detector, Instant now);
void apply_host_outcome(DetectorState& detector, Instant now,
                        const detector_messages::QuorumOutcome& outcome);
// Call when a member at address `at` has returned. The others there are then not declared dead.
void cancel_host_failure(DetectorState& detector, Instant now, const Endpoint& at);
// Starts a push/pull with the node of a member that has refuted its death. The push/pull shows that
// node which of its other members were also declared dead, so that they refute too.
void resync_recovered_host(DetectorState& detector, Instant now, Slot returned);

}  // namespace starling
