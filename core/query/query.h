// Serf queries. This is the only header that other directories use; see state/component.h.
//
// protocol.h starts queries, responds to them and collects the replies. It tracks this node's
// queries in open_queries.h and those of peers in answerable_queries.h. The query clock is part of
// ShardState, because a push/pull also carries it.
#pragma once

#include "core/api/commands.h"
#include "core/state/component.h"
#include "wire/extension.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling {

struct QueryState;

ComponentNeeds query_needs(const EngineOptions& options);
Component<QueryState> make_query(const ComponentSetup& setup);
void on_shard_message(QueryState& queries, Instant now, ShardId from, Bytes record);
void on_timer(QueryState& queries, Instant now, TimerId id);

// ---- protocol.cc --------------------------------------------------------------------------------

// Handlers for the query commands. Each reports its completion with `request_id`.
void start_query(QueryState& queries, Instant now, std::uint64_t request_id,
                 const commands::Query& command);
void respond_to_query(QueryState& queries, Instant now, std::uint64_t request_id,
                      const commands::Respond& command);
void acknowledge_query(QueryState& queries, Instant now, std::uint64_t request_id,
                       const commands::Acknowledge& command);
void end_query(QueryState& queries, Instant now, std::uint64_t request_id,
               const commands::EndQuery& command);
void offer_query(QueryState& queries, Instant now, std::uint64_t request_id,
                 const commands::OfferQuery& command);
// Applies a query from gossip or from this node. Returns true if the query is new and should be
// rebroadcast. `is_new`: its originator has confirmed that it is younger than this node.
bool apply_query(QueryState& queries, Instant now, const Query& query, bool is_new = false);
// Applies an ack or response to one of this node's queries. Returns false if it was dropped for
// lack of space.
bool apply_query_response(QueryState& queries, Instant now, const QueryResponse& response);
// Handlers for the extension messages.
void apply_query_replies(QueryState& queries, Instant now, const Endpoint& from,
                         const QueryReplies& message);
void apply_reply_receipt(QueryState& queries, Instant now, const ReplyReceipt& receipt);
void apply_query_fetch(QueryState& queries, Instant now, const Endpoint& from, SyncCookie cookie,
                       const QueryFetch& fetch);
// Forwards a peer's ack or response to the query's originator.
void apply_relay(ShardState& shard, Instant now, const Relay& relay);

}  // namespace starling
