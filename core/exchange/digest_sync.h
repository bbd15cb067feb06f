// Anti-entropy with peers of this kind: tables are compared by digests, and only what differs is
// sent.
//
// Every push/pull interval a random member is asked where it stands, by an ordinary ping. A peer of
// this kind answers with its digest's root: equal tables are done with that. Otherwise an exchange
// (core/digest/exchange.h) makes them equal over datagrams. A peer that does not answer so is a Go
// peer and gets memberlist's full push/pull, at memberlist's pace. So do peers of this kind in a
// small cluster, for what digests do not hold: who left and who failed. Of several shards the front
// shard leads; digest_shards.h says what the others do.
#pragma once

#include "core/node/shard_state.h"
#include "wire/sync.h"

namespace starling {

// Up to this many members a full push/pull is cheap, and goes on at memberlist's pace.
inline constexpr std::uint32_t small_cluster_max = 1'024;

// The periodic turn; arms its own timer again.
void sync_tick(ShardState& shard, Instant now);
// Asks a member where it stands, and goes on from there.
void compare_with(ShardState& shard, Instant now, std::string_view name, const Endpoint& peer);
// A join. A node that knows many members asks first what kind the peer is, so as not to send all of
// them to one that goes on by digests.
void dial_join(ShardState& shard, Instant now, const Endpoint& peer, const DialOptions& options);
// Members that were asked have not answered.
void sync_ask_due(ShardState& shard, Instant now);
// The exchange wants to be called again.
void sync_due(ShardState& shard, Instant now);
// Cells are being made; an exchange may wait for them.
void cells_due(ShardState& shard, Instant now);

// A message of wire/sync.h, type byte included. The answer to our exchange is shard 0's,
// questions are any shard's.
void apply_sync(ShardState& shard, Instant now, Bytes message, const Endpoint& from);
// The same once the other shards have their part; `bytes`: its length.
void take_sync(ShardState& shard, Instant now, const Endpoint& from, const SyncMessage& message,
               std::size_t bytes);
// True when the ack answers a question of ours.
bool apply_sync_ack(ShardState& shard, Instant now, const Ack& ack);
// True when a join without streams has waited for these clocks, wherever they come from.
bool take_clocks_of_join(ShardState& shard, Instant now, SyncCookie cookie,
                         const ClockSync& clocks);
// A push/pull with a peer of this kind is over: the tables may be large, and it brought only a
// part. The peer is asked where it stands, and the rest comes by an exchange.
void go_on_by_digests(ShardState& shard, Instant now, const Endpoint& peer);

// Names what is said in one exchange. Random, because answers are known by it alone.
ExchangeId new_exchange_id(ShardState& shard);

// False on a node without digests, and while those of any shard are made anew for another key.
bool digests_complete(const ShardState& shard);
// Ends an exchange of ours that runs: the digest begins anew.
void end_exchange(ShardState& shard, Instant now);

// Where we stand, all shards together; nothing on a node without digests, or whose digests are
// being made anew. The bytes lie in `room`. `to`: an address that this goes to and that may ask us
// for more, as messages of wire/sync.h do.
Bytes own_digest_summary(ShardState& shard, DigestSummaryBuffer& buffer,
                         const Endpoint* to = nullptr);

}  // namespace starling
