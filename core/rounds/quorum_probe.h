// Quorum probe: asks other nodes to ping a member before it is declared dead.
//
// An expired suspicion only shows that this node received no refutation, so an overloaded node
// could declare every member dead. Therefore up to 16 random voters each receive two ordinary
// memberlist messages: an indirect ping for the target, and a ping that shows whether the voter
// itself is reachable. Serf peers can thus act as voters. The target receives a ping and the
// suspect message, so that it can refute. Requests are sent during the first half of a probe
// timeout, an eighth of the timeout apart, to the voters that have not yet acked twice. The result
// is computed when the timeout ends, and suspicion_timeout.h acts on it.
//
// Missed heartbeats (heartbeat.h) also start a quorum probe, with shorter steps and without a
// suspect message.
//
// The target's owner runs the quorum probe. The other shards supply their share of the voters.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

struct QuorumProbeRequest {
  Slot accused{};
  QuorumReason reason = QuorumReason::suspicion;
  Duration step_length{};
  std::uint8_t steps = QuorumProbes::steps;
};
// Returns false if too many quorum probes are running.
bool start_quorum_probe(ShardState& shard, Instant now, const QuorumProbeRequest& quorum_request);
// Returns the parameters of a quorum probe for a suspected member.
QuorumProbeRequest quorum_probe_for_suspicion(const ShardState& shard, Slot accused);
// Sends a ping and a suspect message to the member, so that it can refute. Involves no voters.
void notify_suspect(ShardState& shard, Slot accused);
// Timer handler. Runs the next step of a quorum probe.
void quorum_probe_due(ShardState& shard, Instant now, std::uint32_t index);
// Handles an ack that belongs to a quorum probe.
void apply_quorum_ack(ShardState& shard, Instant now, SequenceNumber sequence);

// select_voters picks voters for another shard's quorum probe. apply_voters handles the response.
void select_voters(ShardState& shard, ShardId from, const shard_messages::VotersRequest& message);
void apply_voters(ShardState& shard, const shard_messages::Voters& message);

}  // namespace starling
