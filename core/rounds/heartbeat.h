// Heartbeats: fast failure detection for this node's ring successors (rounds/successors.h).
//
// A member with detection time D (core/swim/detect_time.h) is pinged by each of its observers every
// D / 4. After a missed heartbeat the observer retries once per step, then starts a quorum probe
// (rounds/quorum_probe.h). A step is D / 16, or two round trips if that is longer. If no voter
// reaches the member either, it is declared dead D / 2 after the first missed heartbeat. Shorter
// pauses are tolerated: any ack ends the check, and nothing is broadcast. Heartbeats are memberlist
// pings, so they also work for Serf peers. If D / 2 is shorter than four steps, or the member has
// no detection time, only SWIM decides.
//
// A member that misses half of its heartbeats gets a quorum probe that counts acks instead of
// ending at the first. The voters' own acks show how many of the indirect pings should succeed. If
// fewer than a third of that number do, the member is declared dead. Flap damping (flap_damping.h)
// keeps such a member from oscillating.
//
// Heartbeats carry no gossip, because an update's limited retransmissions would all go to the same
// few members. For ten minutes after a member's death, each ping to it includes the dead message so
// that it can refute.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// See rounds/successors.h for how observers are assigned.
inline constexpr std::uint32_t observers_per_member = 3;

// Applies a rebuilt successor list: reloads detection times and schedules heartbeats to new
// members.
void observe_successors(ShardState& shard, Instant now);
// Schedules heartbeats to one live member that was added between two rebuilds.
void observe_new_member(ShardState& shard, Instant now, HeartbeatTarget& row);
// Cancels the timer of a member that is no longer a successor.
void stop_heartbeats(ShardState& shard, const HeartbeatTarget& row);
// Schedules an immediate heartbeat, because there is a sign that the member may be down.
void heartbeat_now(ShardState& shard, Instant now, Slot slot);
// Resends the last ping without counting another missed heartbeat.
void resend_heartbeat(ShardState& shard, const HeartbeatTarget& row);
// Declares the member dead without a quorum probe, because its process has exited.
void process_ended(ShardState& shard, Instant now, HeartbeatTarget& row);

// Timer handler for the heartbeat table row at `index`.
void heartbeat_due(ShardState& shard, Instant now, std::uint32_t index);
// Handles an ack to a heartbeat.
void apply_heartbeat_ack(ShardState& shard, Instant now, SequenceNumber sequence);
// Handles the result of a quorum probe that missed heartbeats started.
void heartbeat_on_result(ShardState& shard, Instant now, Slot slot, QuorumResult result,
                         const QuorumTally& tally);
// Handles the cancellation of that quorum probe, because the shard stalled or the member responded.
void heartbeat_on_no_result(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
