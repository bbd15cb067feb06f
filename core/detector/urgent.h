// Urgent updates: a node that learns of a death forwards it in the same poll.
//
// The update takes two paths:
// - Gossip rounds to a few random members, every 20 ms, up to memberlist's retransmit count.
// - A packet to each ring successor (detector/successors.h). A member that random gossip
//   misses still receives the update from its three predecessors.
//
// A death thus reaches a cluster of a million in milliseconds instead of two seconds. Simultaneous
// updates share packets. An overloaded shard leaves urgent forwarding to other nodes.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Called at the end of a poll. Sends the updates that became urgent during the poll.
void urgent_tick(DetectorState& detector, Instant now);
// Timer handler. Sends the next urgent gossip round.
void urgent_due(DetectorState& detector, Instant now);
// Called at the end of a poll. In a cluster that consists mostly of gateways, sends newly queued
// updates to the lone successors: those that share their address with few or no other members
// (HeartbeatTarget::lone). Random gossip rarely reaches those: it picks members uniformly, and a
// gateway forwards an update only once for all its members.
void notify_lone_successors(DetectorState& detector, Instant now);
// Sends another shard's urgent packet to the successors that this shard owns.
void notify_successors_for(DetectorState& detector, const detector_messages::Urgent& message);

}  // namespace starling
