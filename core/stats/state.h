// The private state of core/stats on one shard.
#pragma once

#include "core/stats/messages.h"
#include "core/stats/stats.h"
#include "core/sync/sync.h"

namespace starling {

// Sums the statistics of all shards for stats commands.
struct StatsGathering {
  struct RequestIds {
    static constexpr std::uint32_t request_ids_max = 64;
    std::array<std::uint64_t, request_ids_max> all;
    std::uint32_t count = 0;
  };
  Stats sum;
  bool complete = false;  // `sum` includes all shards
  RequestIds asked;       // commands that the current gathering serves
  // commands that arrived after the current gathering started; the next one serves them
  RequestIds next;
};

struct StatsState {
  StatsState(const ComponentSetup& setup, SyncState& its_sync);

  ShardState& shard;
  SyncState& sync;

  StatsGathering gathering;  // shard 0 only
};

// Returns the statistics of this shard.
Stats stats_of(const StatsState& collector);
// On the other shards: sends this shard's statistics to shard 0.
void send_stats(StatsState& collector, ShardId to, const stats_messages::StatsRequest& message);
// On shard 0: adds the statistics from shard `from`.
void add_stats(StatsState& collector, Instant now, ShardId from,
               const stats_messages::StatsPart& message);

}  // namespace starling
