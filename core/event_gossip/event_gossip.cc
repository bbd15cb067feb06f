#include "core/event_gossip/event_gossip.h"

#include "core/event_gossip/event_fetch.h"
#include "core/event_gossip/event_repair.h"
#include "core/event_gossip/event_trace.h"
#include "core/event_gossip/lamport_order.h"
#include "core/event_gossip/rounds.h"
#include "core/event_gossip/state.h"
#include "core/state/route.h"

namespace starling {

namespace {

struct EventGossipMessageVisitor {
  EventGossipState& event_gossip;
  Instant now;
  ShardId from;

  void operator()(const event_gossip_messages::Extension& incoming) {
    forward_extension(event_gossip, from, incoming);
  }
  void operator()(const event_gossip_messages::PeerEventChecksum& incoming) {
    on_peer_event_checksum(event_gossip, incoming.peer, incoming.sum);
  }
  void operator()(const event_gossip_messages::TracePeersRequest& incoming) {
    report_trace_peers(event_gossip.shard, from, incoming);
  }
  void operator()(const event_gossip_messages::TracePeer& incoming) {
    on_trace_peer(event_gossip, now, incoming);
  }
};

}  // namespace

EventGossipState::EventGossipState(const ComponentSetup& setup)
    : shard(setup.shard),
      timer{setup.first_timer},
      rounds{.events = setup.arena.make<EventId>(EventRounds::events_max),
             .items = setup.arena.make_zeroed<RoundItem>(EventRounds::events_max)},
      wants(setup.arena),
      comparison(*this, timer(EventGossipTimer::pull)),
      tracing{.asked =
                  setup.arena.make_zeroed<EventTracing::Asked>(commands::delivery_reports_max)},
      order{.from = shard.events.time()},
      without_past(shard.options.serf.ignore_old_events) {}

ComponentNeeds event_gossip_needs(const EngineOptions&) {
  Footprint need;
  need.make<EventId>(EventRounds::events_max);
  need.make<RoundItem>(EventRounds::events_max);
  need.add(WantList::footprint());
  need.make<EventTracing::Asked>(commands::delivery_reports_max);
  return {.timers = ComponentTimers<EventGossipTimer>::fixed_count, .arena_bytes = need.total()};
}

Component<EventGossipState> make_event_gossip(const ComponentSetup& setup) {
  return own_component(std::make_unique<EventGossipState>(setup));
}

void on_shard_message(EventGossipState& event_gossip, Instant now, ShardId from, Bytes record) {
  std::visit(EventGossipMessageVisitor{event_gossip, now, from},
             event_gossip_messages::Codec::read(record));
}

EventSync on_timer(EventGossipState& event_gossip, Instant now, TimerId id) {
  switch (event_gossip.timer.kind_of(id)) {
    case EventGossipTimer::event_repair:
      return event_repair_due(event_gossip, now) ? EventSync::repair : EventSync::none;
    case EventGossipTimer::event_order:
      event_order_due(event_gossip, now);
      break;
    case EventGossipTimer::event_gossip:
      event_gossip_due(event_gossip, now);
      break;
    case EventGossipTimer::event_wants:
      request_events(event_gossip, now);
      break;
    case EventGossipTimer::provisional_events:
      return EventSync::survey;
    case EventGossipTimer::event_trace:
      event_trace_due(event_gossip, now);
      break;
    case EventGossipTimer::pull:
      event_gossip.comparison.continue_pull(now);
      break;
    case EventGossipTimer::count:
      break;
  }
  return EventSync::none;
}

}  // namespace starling
