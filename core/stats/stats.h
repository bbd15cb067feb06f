// Implements commands::Stats by summing the statistics of all shards.
//
// Shard 0 queries the other shards. One collection runs at a time and serves the requests that
// arrived before it began. Later requests wait for the next collection, so a response is never
// older than its request. With one shard the response is immediate.
//
// This is the only header that other directories use; see state/component.h.
#pragma once

#include "core/state/component.h"

namespace starling {

struct SyncState;
struct StatsState;

ComponentNeeds stats_needs(const EngineOptions& options);
Component<StatsState> make_stats(const ComponentSetup& setup, SyncState& sync);
void on_shard_message(StatsState& collector, Instant now, ShardId from, Bytes record);

// Starts or queues a collection for the command with `request_id`.
void request_node_stats(StatsState& collector, Instant now, std::uint64_t request_id);
// Reports a completed collection to the waiting requests; called in every poll. Stats events are
// large, so while the application is behind they wait here rather than in the Reporter.
void report_pending_stats(StatsState& collector, Instant now);

// Returns whether another stats request can be queued.
bool can_queue_stats_request(const StatsState& collector);

}  // namespace starling
