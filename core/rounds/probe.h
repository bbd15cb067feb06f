// Probing: one member a period for each hosted member, directly, then through others and over a
// stream.
//
// protocol/memberlist sections 6.1-6.4, 11 and 12. The probe is a small state machine: a tick
// starts it, an ack ends it, its stage timer moves it on: direct -> indirect -> failed.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The ticks that are due: in a probe interval every hosted member has one, evenly spread. Arms its
// own timer again.
void probe_ticks(ShardState& shard, Instant now);
// The stage timer: no direct ack in time, or the whole probe is over.
void probe_stage_due(ShardState& shard, Instant now, Hosted& member);
// Who asked for an answer, and with how many bytes: the gossip that goes along is bounded by them.
struct Question {
  Endpoint from;
  std::size_t bytes = 0;
};
void apply_ping(ShardState& shard, Instant now, const Ping& ping, const Question& question);
void apply_indirect_ping(ShardState& shard, Instant now, const IndirectPing& ping,
                         const Question& question);
void apply_ack(ShardState& shard, Instant now, const Ack& ack);
void apply_nack(ShardState& shard, const Nack& nack);
// Nobody answered the indirect probe that we do for somebody else.
void relay_due(ShardState& shard, std::uint32_t relay);
// Another shard's probe needs one of our members as a relay; one of theirs was found.
void relay_for(ShardState& shard, ShardId asker, const shard_messages::RelayWanted& mail);
void relay_sent(ShardState& shard, const shard_messages::RelaySent& mail);
// The blanks that a stage may need.
inline std::size_t probe_packets_max(const ShardState& shard) {
  return shard.options.swim.indirect_checks + 1;
}

}  // namespace starling
