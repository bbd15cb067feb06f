// The jury turn: before somebody is called "failed", others are asked.
//
// A suspicion that ran out says only that we heard nothing. The one who is overloaded, and hears
// nobody, would call everybody failed. So up to sixteen random members get a datagram with two
// ordinary messages: an indirect ping for the accused, and a ping for themselves, which shows that
// the question arrived. The accused is asked, too, and sent the accusation, so that it can refute.
// Every memberlist node can answer; nothing tells it that it sits on a jury. Questions go out in
// the first half of a probe time-out, an eighth of it apart, and to those only that have not yet
// answered twice; the finding comes at its end. What follows from it is suspicion_timeout.h's
// business.
//
// The same for somebody whom we watch and who is silent (watch.h), with shorter steps and without
// the accusation: there is none before the jury has found that he is gone.
//
// Of several shards the one that owns the accused holds the jury, and the others name their share
// of the jurors.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

struct QuorumProbeRequest {
  Slot accused{};
  QuorumReason charge = QuorumReason::suspicion;
  Duration step_length{};
  std::uint8_t steps = QuorumProbes::steps;
};
// Calls a jury; false when too many sit already.
bool start_quorum_probe(ShardState& shard, Instant now, const QuorumProbeRequest& quorum_request);
// The one for a suspected member.
QuorumProbeRequest quorum_probe_for_suspicion(const ShardState& shard, Slot accused);
// Asks the accused alone, so that it can refute.
void ask_the_accused(ShardState& shard, Slot accused);
// The timer of a jury.
void quorum_probe_due(ShardState& shard, Instant now, std::uint32_t place);
// An ack with a sequence number of a jury's.
void apply_quorum_ack(ShardState& shard, Instant now, SequenceNumber sequence);

// Another shard's jury needs jurors; they were found.
void select_voters(ShardState& shard, ShardId from, const shard_messages::VotersRequest& mail);
void voters_named(ShardState& shard, const shard_messages::Voters& mail);

}  // namespace starling
