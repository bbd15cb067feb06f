// The private state of core/query on one shard.
#pragma once

#include "core/query/answerable_queries.h"
#include "core/query/messages.h"
#include "core/query/open_queries.h"
#include "core/query/query.h"
#include "core/query/unacked_replies.h"

namespace starling {

// Returns the size limit of any query that this node starts. The limit of one that a bridge repeats
// is its sender's option, which may be larger.
inline std::size_t started_query_bytes_max(const EngineOptions& options) {
  return std::max(options.serf.query_bytes_max,
                  options.fleet_label.empty() ? 0 : options.swim.udp_bytes_max());
}

struct QueryState {
  explicit QueryState(const ComponentSetup& setup);

  ShardState& shard;

  const std::uint32_t first_timer;
  OpenQueries started;                    // shard 0 only
  AnswerableQueries answerable;           // shard 0 only
  UnackedReplies unacked;                 // shard 0 only
  MutableBytes messages;                  // started_query_bytes_max() for each open query
  Instant next_request = Instant::min();  // for a query that seems old

  // Returns the timer of the open query at `index`.
  TimerId timer(std::uint32_t index) const { return TimerId{first_timer + index}; }
  TimerId repeat_timer() const { return timer(started.capacity()); }
};

}  // namespace starling
