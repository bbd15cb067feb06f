// Coordination between a node's shards during reconciliation with a peer.
//
// Each shard holds the rows of its buckets and their digest. Every shard can read all digests, so
// any shard can respond to a message that needs no rows. A shard that receives a message about
// other shards' rows forwards it, and the owners respond to the peer directly. This is invisible to
// the peer, because a responder is stateless. Shard 0 runs the exchanges that this node initiates.
//
// A SyncFinished message triggers a comparison of the roots, so it is held until all shards have
// completed their earlier work (DigestSyncState::held). A full shard queue drops a forwarded
// message, as a full socket buffer would; the exchange retries, or the next one finds the
// difference.
#pragma once

#include "core/sync/state.h"
#include "wire/sync.h"

namespace starling {

struct BucketRange {
  Bucket first{};
  std::uint32_t buckets = 0;
};

// Returns the shards that own these buckets, as a bit mask.
std::uint32_t owners_of(const ShardState& shard, const BucketRange& range);

// Forwards a received message to the other shards it concerns. `message` includes the type byte.
// Returns true if this shard has nothing more to do with it now.
bool pass_on(SyncState& sync, Instant now, const Endpoint& from, Bytes message,
             const SyncMessage& decoded);
// Holds a SyncFinished message until all other shards have completed their earlier work and sent
// their packets. Then sends the message if `outgoing`, and otherwise handles it.
void hold(SyncState& sync, Instant now, const Endpoint& peer, Bytes message, bool outgoing);

// Asks the other shards to send to `to` their rows for `symbols`, which must be sorted. Returns the
// symbols that this shard owns.
std::span<const Symbol> request_rows_from_owners(ShardState& shard, std::span<Symbol> symbols,
                                                 const SyncHeader& header, const Endpoint& to);
// Asks the other shards to send their rows in `range` whose name fingerprints are not in the list.
void request_unseen_rows(ShardState& shard, const BucketRange& range,
                         std::span<const std::uint32_t> fingerprints, const SyncHeader& header,
                         const Endpoint& to);

// Handlers for requests from other shards. handle_sync_part handles the part of a message that
// concerns this shard's rows. send_unseen sends the peer this shard's rows that it did not list.
void handle_sync_part(SyncState& sync, Instant now, const sync_messages::SyncPart& request);
void send_unseen(SyncState& sync, Instant now, const sync_messages::SyncUnseen& request);
// Records that shard `from` has completed all work that preceded barrier `number`.
void on_sync_barrier_ack(SyncState& sync, Instant now, ShardId from, std::uint64_t number);

}  // namespace starling
