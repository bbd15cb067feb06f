// Finds the hosted member that waits for the answer to a ping.
//
// Every hosted member runs one probe at a time (protocol/memberlist section 11). It is found by the
// low bits of the sequence number that its answer carries.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// A number for this member's next probe, noted. Its place is needed by no running probe: half of
// the places are free at any time.
SequenceNumber sequence_for(ShardState& shard, const Hosted& member);
// The hosted member that runs the probe with this number; nullptr when none does.
Hosted* prober(ShardState& shard, SequenceNumber sequence);
// Ends a probe without a verdict.
void end_probe(ShardState& shard, Hosted& member);
// The fallback ping over a stream was answered.
void stream_ping_acked(ShardState& shard, SequenceNumber sequence);

}  // namespace starling
