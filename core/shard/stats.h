// The numbers of all shards, added up for stats commands.
//
// shard 0 asks the others. One gathering runs at a time, for everybody who asked before it
// began; who asks meanwhile waits for the next, so no answer is older than its question. With one
// shard the answer is there at once.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The numbers of this shard.
Stats stats_of(const ShardState& shard);

// Command `token` wants the numbers of the node.
void want_stats(ShardState& shard, Instant now, std::uint64_t request_id);
// Whether one more may want them now.
inline bool takes_stats(const ShardState& shard) {
  return shard.stats.next.count < StatsGathering::Tokens::tokens_max;
}
// Another shard: shard 0 wants its numbers.
void send_stats(ShardState& shard, ShardId to, const shard_messages::StatsWanted& mail);
// A shard has sent its numbers.
void add_stats(ShardState& shard, Instant now, ShardId from, const shard_messages::StatsPart& mail);
// Answers who waits for numbers that are there. They are long: while the owner is behind they wait
// here, not with the reporter. In every turn of shard 0.
void tell_stats(ShardState& shard, Instant now);

}  // namespace starling
