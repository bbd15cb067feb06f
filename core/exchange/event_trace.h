// How an event has travelled, as the members tell that it went through: commands::TraceEvent.
//
// Every node remembers the story of each recent event (core/serf/event_buffer.h). shard 0
// asks a random sample of members of our kind for theirs, a datagram each, twice more who does not
// answer, and reports each answer when it comes. An answer says how long ago the event came, not
// when, so the clocks of machines may differ; what remains unknown is how the round trip divides
// into its two ways. One trace at a time; it ends with the last answer, or after three times
// probe_timeout.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"

namespace starling {

void trace_event(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::TraceEvent& command);
// The timer: the next who are asked.
void event_trace_due(ShardState& shard, Instant now);
// Another shard wants to know where some of our members are, and this shard gets to know.
void name_trace_peers(ShardState& shard, ShardId from,
                      const shard_messages::TracePeersWanted& mail);
void ask_trace_peer(ShardState& shard, Instant now, const shard_messages::TracePeer& mail);

// A question of somebody else, and the answer to one of ours.
void send_trace_response(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
                         const TraceRequest& message);
void take_report(ShardState& shard, Instant now, SyncCookie cookie, const TraceResponse& message);

}  // namespace starling
