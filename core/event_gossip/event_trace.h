// Traces how an event spread by collecting delivery reports from members (commands::TraceEvent).
//
// Every node keeps a delivery record for each recent event (core/serf/event_buffer.h). Shard 0
// requests the records of a random sample of starling peers, with one datagram each and up to two
// retries. It reports each response on arrival. A response contains the event's age rather than a
// timestamp, so clocks need not be synchronized; the remaining uncertainty is the asymmetry of the
// round trip. Only one trace runs at a time. It ends with the last response, or after three probe
// timeouts.
#pragma once

#include "core/api/commands.h"
#include "core/event_gossip/state.h"

namespace starling {

// Timer handler: sends the next requests.
void event_trace_due(EventGossipState& event_gossip, Instant now);
// report_trace_peers samples this shard's peers for the shard `from`, which runs the trace.
// on_trace_peer runs on that shard and adds one sampled peer to the trace.
void report_trace_peers(ShardState& shard, ShardId from,
                        const event_gossip_messages::TracePeersRequest& message);
void on_trace_peer(EventGossipState& event_gossip, Instant now,
                   const event_gossip_messages::TracePeer& message);

// Handlers for a peer's trace request, and for a response to this node's request.
void send_trace_response(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
                         const TraceRequest& message);
void apply_trace_response(EventGossipState& event_gossip, Instant now, SyncCookie cookie,
                          const TraceResponse& message);

}  // namespace starling
