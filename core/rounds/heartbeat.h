// Heartbeats: fast failure detection for this node's ring successors.
//
// A member with detection time D (core/swim/detect_time.h) is pinged by each of its observers every
// D / 4. After a missed heartbeat the observer retries every D / 16, then starts a quorum probe
// (rounds/quorum_probe.h). If no voter reaches the member either, it is declared dead D / 2 after
// the first missed heartbeat. Shorter pauses are tolerated: any ack ends the check, and nothing is
// broadcast. Heartbeats are memberlist pings, so they also work for Serf peers. The retry step
// grows with the round-trip time. If D / 2 is shorter than four steps, or the member has no
// detection time, only SWIM decides.
//
// A member that misses half of its heartbeats gets a quorum probe that counts acks. It is declared
// dead if it is reached less than a third as often as the voters' own loss predicts. Flap damping
// (flap_damping.h) keeps such a member from oscillating.
//
// Heartbeats carry no gossip, which would spend an update's retransmit count on three members. For
// ten minutes after a death, each ping includes the dead message so that the member can refute.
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
