// What the shards of a node do for each other when its table is compared with a peer's.
//
// Each shard has the rows of its buckets and keeps their digest; every shard can read all digests,
// so each answers for the whole table what takes no rows. The rows themselves are their shard's:
// whoever takes a message that names rows of others passes it on, and they answer the peer
// directly, which does not notice, for a responder remembers nothing. The exchange that this node
// leads is shard 0's. What is said last, "this is where I stand", waits for all shards
// (SyncState::held). A full ring loses a part, as a socket would: the exchange asks again, or finds
// the difference next time.
#pragma once

#include "core/node/shard_state.h"
#include "wire/sync.h"

namespace starling {

struct BucketRange {
  Bucket first{};
  std::uint32_t buckets = 0;
};

// The shards that own these buckets, as a bit mask.
std::uint32_t owners_of(const ShardState& shard, const BucketRange& range);

// A message that this shard has taken, with the type byte in `message`: gives the other shards
// their part. True: there is nothing to do for this one now.
bool pass_on(ShardState& shard, Instant now, const Endpoint& from, Bytes message,
             const SyncMessage& decoded);
// Sends a finished message, or acts on it, when all other shards have done what they were asked for
// before, and their packets are out.
void hold(ShardState& shard, Instant now, const Endpoint& peer, Bytes message, bool outgoing);

// Asks the shards that own the others of these symbols, in ascending order, to send their rows to
// `to`; returns our own.
std::span<const Symbol> ask_owners(ShardState& shard, std::span<Symbol> symbols,
                                   const SyncHeader& header, const Endpoint& to);
// Asks the other shards for their rows of these buckets whose names have none of the fingerprints.
void ask_for_unseen(ShardState& shard, const BucketRange& range,
                    std::span<const std::uint32_t> fingerprints, const SyncHeader& header,
                    const Endpoint& to);

// What other shards ask for: answers what concerns our rows; sends rows that the peer has not seen.
void do_part(ShardState& shard, Instant now, const shard_messages::SyncPart& mail);
void send_unseen(ShardState& shard, Instant now, const shard_messages::SyncUnseen& mail);
// A shard is through with what it was asked for before wait number `number`.
void take_through(ShardState& shard, Instant now, ShardId from, std::uint64_t number);

}  // namespace starling
