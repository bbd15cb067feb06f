// Heartbeats: fast failure detection for this node's ring successors (successors.h).
//
// A member with detection time D (core/swim/detect_time.h) is pinged by each of its observers every
// D / 4. An observer retries an unacked heartbeat after each step of D / 16. After three pings it
// requests a quorum probe (quorum_probe.h) of five more steps, so a silent member is declared dead
// D / 2 after the first missed heartbeat. Heartbeats are memberlist pings, so they also work for
// Serf peers. They carry no gossip, because an update's limited retransmissions would all go to the
// same few members.
//
// A bad path delays detection instead of causing a verdict:
// - Long silences and round trips raise the detection time in effect (rules.h).
// - If a quorum probe reaches the member only through a voter or over TCP, or the member returns
//   from a failure, the observer is disarmed: it starts no probe until the next direct ack.
// - If voters reply but are not a majority, the observer raises an ordinary suspicion.
//
// For ten minutes after a member's death, each ping to it includes a dead or suspect message, so
// that it can refute.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Returns a member's detection time: the value in its tag, or else one of SwimOptions.
// A member that matches the detect_exempt option has none.
DetectTime detect_time(const ShardState& shard, Slot slot);

// Schedules the row's next heartbeat after its detection time was loaded or has changed. `sooner`
// is true if the time has become shorter.
void start_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row, bool sooner);
// Ends heartbeats to a member that is no longer a successor or has no detection time.
void stop_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row);
// Call when an observed member has died or left.
void suspend_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row);
// Call when an observed member has returned from a failure. Sends a heartbeat in this poll.
void resume_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row);

// Timer handler for the heartbeat table row at `index`.
void heartbeat_due(DetectorState& detector, Instant now, std::uint32_t index);
// Handles an ack to a heartbeat.
void apply_heartbeat_ack(DetectorState& detector, Instant now, const Ack& ack);
// Handles the end of a liveness connection (liveness_dial.h) that this shard requested.
void apply_liveness_closed(DetectorState& detector, Instant now,
                           const detector_messages::LivenessClosed& closed);
// Handles the outcome of a quorum probe that one of the functions above requested.
void apply_heartbeat_outcome(DetectorState& detector, Instant now,
                             const detector_messages::QuorumOutcome& outcome);
// Handles commands::ConfirmFailure.
void apply_outside_verdict(DetectorState& detector, Instant now, NameHash member);

}  // namespace starling
