// Implements commands::Stats by summing the statistics of all shards.
//
// Shard 0 queries the other shards. One collection runs at a time and serves the requests that
// arrived before it began. Later requests wait for the next collection, so a response is never
// older than its request. With one shard the response is immediate.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Returns the statistics of this shard.
Stats stats_of(const ShardState& shard);

// Starts or queues a collection for the command with `request_id`.
void request_node_stats(ShardState& shard, Instant now, std::uint64_t request_id);
// Returns whether another stats request can be queued.
inline bool can_queue_stats_request(const ShardState& shard) {
  return shard.stats.next.count < StatsGathering::RequestIds::request_ids_max;
}
// On the other shards: sends this shard's statistics to shard 0.
void send_stats(ShardState& shard, ShardId to, const shard_messages::StatsRequest& message);
// On shard 0: adds the statistics from shard `from`.
void add_stats(ShardState& shard, Instant now, ShardId from,
               const shard_messages::StatsPart& message);
// Reports a completed collection to the waiting requests; called in every poll. Stats events are
// large, so while the application is behind they wait here rather than in the Reporter.
void report_pending_stats(ShardState& shard, Instant now);

}  // namespace starling
