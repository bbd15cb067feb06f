// The private state of core/query on one shard.
#pragma once

#include "core/query/answerable_queries.h"
#include "core/query/messages.h"
#include "core/query/open_queries.h"
#include "core/query/query.h"
#include "core/query/unacked_replies.h"

namespace starling {

struct QueryState {
  explicit QueryState(const ComponentSetup& setup);

  ShardState& shard;

  const std::uint32_t first_timer;
  OpenQueries started;                    // shard 0 only
  AnswerableQueries answerable;           // shard 0 only
  UnackedReplies unacked;                 // shard 0 only
  MutableBytes messages;                  // SerfOptions::query_bytes_max for each open query
  Instant next_request = Instant::min();  // for a query that seems old

  // Returns the timer of the open query at `index`.
  TimerId timer(std::uint32_t index) const { return TimerId{first_timer + index}; }
  TimerId repeat_timer() const { return timer(started.capacity()); }
};

}  // namespace starling
