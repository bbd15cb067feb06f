// Serf queries: starting, receiving, responding, and collecting acks and responses.
//
// See protocol/serf sections 10 and 11. Everything runs on shard 0, except sending to relays and
// relaying for peers. A query addresses every hosted member that matches its filters, and each of
// them acks it. The first hosted member responds, once, on the application's command. If the query
// has no filters, the application may also respond once for each other hosted member, because
// Serf's key queries expect a response from every member.
//
// Acks and responses go directly to the originator as user messages, and also through
// `relay_factor` random members. Replies to this node's own queries bypass the network, because its
// advertised address may not be reachable locally. The default timeout is gossip interval * 16 *
// ceil(log10(N + 1)) for N live members.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_queues.h"
#include "core/node/shard_state.h"
#include "wire/serf_messages.h"

namespace starling {

// Handlers for the query commands. Each reports its completion with `request_id`.
void start_query(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::Query& command);
void respond_to_query(ShardState& shard, Instant now, std::uint64_t request_id,
                      const commands::Respond& command);
void acknowledge_query(ShardState& shard, Instant now, std::uint64_t request_id,
                       const commands::Acknowledge& command);
void end_query(ShardState& shard, Instant now, std::uint64_t request_id,
               const commands::EndQuery& command);

// Returns the timeout for a query that specifies none.
Duration default_query_timeout(const ShardState& shard);

// Applies a query from gossip or from this node. Returns true if the query is new and should be
// rebroadcast.
bool apply_query(ShardState& shard, Instant now, const Query& query);
// Applies an ack or response to one of this node's queries.
void apply_query_response(ShardState& shard, Instant now, const QueryResponse& response);
// Forwards a peer's ack or response to the query's originator.
void apply_relay(ShardState& shard, Instant now, const Relay& relay);
// Shard message handler: sends a relay message to random members that this shard owns.
void send_reply_relays(ShardState& shard, const shard_messages::ResponseRelays& message);

// Timer handler of an open query: its deadline or early end has been reached.
void query_due(ShardState& shard, Instant now, std::uint32_t index);

}  // namespace starling
