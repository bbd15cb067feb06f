// Liveness connections: idle TCP connections to observed members, which reveal a process exit
// immediately.
//
// Heartbeats (detector/heartbeat.h) need time to distinguish an exit from a pause. The kernel, by
// contrast, closes a process's connections as soon as it exits, for whatever reason. Each observer
// therefore holds an idle connection. When it closes, the observer reconnects and pings. The
// outcomes of that connection attempt:
//
// - Refused, after the connection ended with a FIN: a quorum probe starts, with rounds of 1, 2, 4,
//   ... ms. If the member does not ack and one voter replies, every member at the address is dead.
//   If no voter replies, the member is marked failed on this node only.
// - Refused, after a reset or a timeout: a firewall can cause both, so only heartbeats decide.
// - Accepted, then closed at once: the process is exiting. Retry after a few milliseconds.
// - Accepted and kept open: this is the new liveness connection.
// - No response: the ping counts as the first missed heartbeat.
//
// A refusal counts only if the process accepted a liveness connection earlier, which rules out a
// firewall that always blocks TCP. The exception lasts for one second after several exits. The
// members that this node then takes over may have lost all their observers, so they are dialed at
// once, and a refusal counts as another exit. Serf peers get no connection, because they close idle
// streams. Members in dry-run mode get none either.
//
// A member that has just joined or returned is also dialed at once, and a refusal counts in the
// same way. If its earlier process was seen to exit, no firewall is in the way, and the short
// rounds apply.
//
// Shard 0 holds the connections. Once a second, each shard sends shard 0 the members that it needs
// connections to. Shard 0 notifies that shard when one closes.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Sends this shard's liveness targets to shard 0. Called after the successor list has changed.
void choose_liveness_targets(DetectorState& detector, Instant now,
                             const LivenessCandidates& candidates);
// Adds `row` to `candidates` if it needs a connection and fits.
void offer_liveness_candidate(const DetectorState& detector, const HeartbeatTarget& row,
                              LivenessCandidates& candidates);

// Shard 0 only. Replaces the targets of shard `observer`. `targets` is an array of LivenessTarget.
void request_liveness(DetectorState& detector, Instant now, ShardId observer, Bytes targets);
// Shard 0 only. Timer handler for connection attempts and their timeouts.
void liveness_due(DetectorState& detector, Instant now);
// Returns false if the stream is not an outbound liveness connection.
bool apply_liveness_event(DetectorState& detector, Instant now, const StreamEvent& event);

}  // namespace starling
