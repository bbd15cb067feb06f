#include "core/query/query.h"

#include "core/query/protocol.h"
#include "core/query/state.h"
#include "core/state/route.h"

namespace starling {

namespace {

OpenQueryLimits open_query_limits(const CapacityOptions& capacity) {
  return {.queries_max = capacity.open_queries_max, .answers_max = capacity.answers_max()};
}

AnswerableQueryLimits answerable_limits(const CapacityOptions& capacity) {
  return {.queries_max = capacity.answerable_queries_max,
          .name_bytes_max = static_cast<std::uint32_t>(capacity.name_bytes_max)};
}

std::size_t replies_bytes_max(const EngineOptions& options) {
  constexpr std::size_t header_bytes = 16;
  return std::max(options.swim.udp_buffer_bytes, options.serf.query_response_bytes_max) +
         header_bytes;
}

struct QueryMessageVisitor {
  QueryState& queries;
  Instant now;
  ShardId from;

  void operator()(const query_messages::ResponseRelays& incoming) {
    send_reply_relays(queries.shard, incoming);
  }
  void operator()(const query_messages::RepeatedReplies& incoming) {
    send_repeated_replies(queries.shard, incoming);
  }
};

}  // namespace

QueryState::QueryState(const ComponentSetup& setup)
    : shard(setup.shard),
      first_timer(setup.first_timer),
      started(setup.arena, open_query_limits(shard.options.capacity),
              table_hash_key(setup.given, shard.id)),
      answerable(setup.arena, answerable_limits(shard.options.capacity)),
      unacked(setup.arena, replies_bytes_max(shard.options)),
      messages(setup.arena.bytes(started.capacity() * started_query_bytes_max(shard.options))) {}

ComponentNeeds query_needs(const EngineOptions& options) {
  Footprint need;
  need.add(OpenQueries::footprint(open_query_limits(options.capacity)));
  need.add(AnswerableQueries::footprint(answerable_limits(options.capacity)));
  need.add(UnackedReplies::footprint(replies_bytes_max(options)));
  need.bytes(options.capacity.open_queries_max * started_query_bytes_max(options));
  return {.timers = options.capacity.open_queries_max + 1, .arena_bytes = need.total()};
}

Component<QueryState> make_query(const ComponentSetup& setup) {
  return own_component(std::make_unique<QueryState>(setup));
}

void on_shard_message(QueryState& queries, Instant now, ShardId from, Bytes record) {
  std::visit(QueryMessageVisitor{queries, now, from}, query_messages::Codec::read(record));
}

void on_timer(QueryState& queries, Instant now, TimerId id) {
  if (id == queries.repeat_timer()) return repeat_replies(queries, now);
  query_due(queries, now, static_cast<std::uint32_t>(id) - queries.first_timer);
}

}  // namespace starling
