// Liveness connections: idle TCP connections to observed members, which reveal a process exit
// immediately.
//
// Heartbeats (rounds/heartbeat.h) need time to distinguish an exit from a pause. The kernel, by
// contrast, closes a process's connections as soon as it exits, for whatever reason. Each observer
// therefore holds an idle connection. When it closes, the observer reconnects and pings. The
// outcomes of that connection attempt:
//
// - Refused, no ack: every member at the address is declared dead, without a quorum probe.
// - Refused, but acked: a firewall blocks TCP, or the process has already restarted.
// - Accepted, then closed at once: the process is exiting. Retry after a few milliseconds.
// - Accepted and kept open: this is the new liveness connection.
// - No response: the ping counts as the first missed heartbeat.
//
// A refusal counts only if the process accepted a liveness connection earlier, which rules out a
// firewall that always blocks TCP. Serf peers get no connection, because they close idle streams.
// Members in dry-run mode get none either.
//
// Shard 0 holds the connections. Once a second, each shard sends shard 0 the members that it needs
// connections to. Shard 0 notifies that shard when one closes, and that shard decides whether the
// member is dead.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Sends this shard's liveness targets to shard 0. Called after the successor list has changed.
void choose_liveness_targets(ShardState& shard, Instant now);
// Handles the closing of a connection that this shard requested.
void liveness_closed(ShardState& shard, Instant now,
                     const shard_messages::LivenessClosed& closed_message);
// Timer handler. Pings each member that refused a connection, and declares it dead if it does not
// ack.
void refusals_due(ShardState& shard, Instant now);

// Shard 0 only. Replaces the targets of shard `observer`. `targets` is an array of LivenessTarget.
void request_liveness(ShardState& shard, Instant now, ShardId observer, Bytes targets);
// Shard 0 only. Timer handler for connection attempts and their timeouts.
void liveness_due(ShardState& shard, Instant now);
// Returns false if the stream is not an outbound liveness connection.
bool apply_liveness_event(ShardState& shard, Instant now, const StreamEvent& event);

}  // namespace starling
