// Tethers: streams to those whom we watch, so that we learn at once when their process ends.
//
// The problem: a process that has ended is silent, and so is one that stands still for a moment;
// to tell them apart by silence takes time (rounds/heartbeat.h). The idea: the kernel of its
// machine knows, and says it to whoever has a stream to the process, however it ended. So each
// watcher holds one on which nobody speaks. When it ends, the watcher dials again, and pings:
//
//   refused, and no ping is answered   nobody listens there any more: the member has failed, and so
//                                      has everybody else at its address. No jury is asked
//   refused, but pings are answered    somebody between us lets no streams through, or the process
//                                      was there again at once
//   accepted, and ended at once        the process is just going: again, a few milliseconds later
//   accepted, and it stays             a tether again
//   no answer at all                   its silence counts from that ping on
//
// Only who has accepted a tether is judged by a refusal: a firewall that lets no streams through
// never let one through. Real Serf members get none, as they close a stream on which nobody speaks.
// Members whose detection time is on trial get none either.
//
// shard 0 has the streams; the shard that owns a member's row says once a second whom it
// wants them to, hears when one ends, and judges.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The followers were read anew: says to whom this shard wants to hold tethers.
void choose_liveness_targets(ShardState& shard, Instant now);
// A tether that this shard wanted has ended.
void liveness_closed(ShardState& shard, Instant now, const shard_messages::LivenessClosed& mail);
// The timer: asks those again whose machine has refused a stream, and judges.
void refusals_due(ShardState& shard, Instant now);

// Front shard: all that a shard wants; `wishes` are whole TetherWishes.
void request_liveness(ShardState& shard, Instant now, ShardId observer, Bytes wishes);
// Front shard: the timer.
void liveness_due(ShardState& shard, Instant now);
// False: the stream is none of our tethers.
bool apply_liveness_event(ShardState& shard, Instant now, const StreamEvent& event);

}  // namespace starling
