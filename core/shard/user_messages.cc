#include "core/shard/user_messages.h"

#include "core/state/broadcast.h"

namespace starling {

namespace {

void report_fault(ShardState& shard, Instant now, const WireError& error, const Endpoint& from) {
  ++shard.counters.messages_dropped;
  shard.report.trace(now, TraceKind::message_dropped, {.endpoint = from, .error = error},
                     shard.counters);
}

}  // namespace

void apply_user_message(ShardState& shard, Components& components, Instant now, Bytes message,
                        const Endpoint& from) {
  if (message.empty()) {
    return report_fault(shard, now, {.layer = "user message", .fault = WireFault::truncated}, from);
  }
  ++shard.counters.serf_messages_in;
  shard.counters.serf_message_bytes_in += message.size();
  const Bytes body = message.subspan(1);
  shard.decode_scratch.reset();
  switch (static_cast<SerfType>(message.front())) {
    case SerfType::leave: {
      const Decoded<LeaveIntent> intent = decode_leave_intent(body);
      if (!intent) return report_fault(shard, now, intent.error(), from);
      if (!apply_leave_intent(*components.membership, now, *intent)) return;
      return broadcast_serf(shard, SerfQueue::intents, message);
    }
    case SerfType::join: {
      const Decoded<JoinIntent> intent = decode_join_intent(body);
      if (!intent) return report_fault(shard, now, intent.error(), from);
      if (!apply_join_intent(*components.membership, now, *intent)) return;
      return broadcast_serf(shard, SerfQueue::intents, message);
    }
    case SerfType::user_event: {
      const Decoded<UserEvent> event = decode_user_event(body, shard.decode_scratch);
      if (!event) return report_fault(shard, now, event.error(), from);
      return receive_user_event(*components.event_gossip, now, *event, message,
                                EventSource::gossip);
    }
    case SerfType::query: {
      const Decoded<Query> query = decode_query(body, shard.decode_scratch);
      if (!query) return report_fault(shard, now, query.error(), from);
      if (!apply_query(*components.query, now, *query)) return;
      return broadcast_serf(shard, SerfQueue::queries, message);
    }
    case SerfType::relay: {
      const Decoded<Relay> relay = decode_relay(body, shard.decode_scratch);
      if (!relay) return report_fault(shard, now, relay.error(), from);
      return apply_relay(shard, now, *relay);
    }
    case SerfType::query_response: {
      const Decoded<QueryResponse> response = decode_query_response(body, shard.decode_scratch);
      if (!response) return report_fault(shard, now, response.error(), from);
      return void(apply_query_response(*components.query, now, *response));
    }
    case SerfType::push_pull:
    case SerfType::conflict_response:
    case SerfType::key_request:
    case SerfType::key_response:
      break;
  }
  report_fault(shard, now,
               {.layer = "user message", .field = "type", .fault = WireFault::unsupported}, from);
}

}  // namespace starling
