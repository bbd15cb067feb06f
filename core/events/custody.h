// Custody transfer (as in RFC 5050): a node that is about to end makes a staying peer responsible
// for its log.
//
// The node offers the log's head, and the peer requests the packets that it lacks (repair.h). The
// peer's receipt states how many it has. It then has custody of these: its comparisons of heads
// repair all other members, and it offers them in turn if it ends within 24 hours. A node that has
// begun to offer gives no receipt, so nodes that end together never rely on each other.
//
// A peer skips the packets from before its start. If the node finds no older peer, it sends them
// from the newest to the oldest (a backfill). The custodian stores them only for other members.
#pragma once

#include "core/events/state.h"

namespace starling {

// Executes one round of commands::OfferLogs on all shards, and returns the number of logs that
// lack a receipt. Shard 0 only.
// The index is LogId::is_fleet().
std::array<std::uint32_t, 2> offer_logs(LogState& state, Instant now);
// The part of that round that concerns this shard's logs.
void send_log_offers(LogState& state, Instant now);
// Continues that part. Call at the end of each poll. Returns when to call it again.
Instant continue_log_offers(LogState& state, Instant now);
void apply_log_offer(LogState& state, Instant now, const Endpoint& from, const LogOffer& offer);
void apply_log_receipt(LogState& state, Instant now, const Endpoint& from,
                       const LogReceipt& receipt);
// Call when a log expires or is evicted.
void end_custody(LogState& state, SenderLog& log);

}  // namespace starling
