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
#include "core/query/state.h"
#include "wire/serf_messages.h"

namespace starling {

// Returns the timeout for a query that specifies none.
Duration default_query_timeout(const ShardState& shard);

// Shard message handler: sends a relay message to random members that this shard owns.
void send_reply_relays(ShardState& shard, const query_messages::ResponseRelays& message);

// Timer handler of an open query: its deadline or early end has been reached.
void query_due(QueryState& queries, Instant now, std::uint32_t index);
// Timer handler: repeats the replies that have no receipt.
void repeat_replies(QueryState& queries, Instant now);
void send_repeated_replies(ShardState& shard, const query_messages::RepeatedReplies& replies);

}  // namespace starling
