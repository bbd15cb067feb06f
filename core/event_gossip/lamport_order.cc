#include "core/event_gossip/lamport_order.h"

namespace starling {

namespace {

constexpr LamportTime end_of_time{UINT64_MAX};

// A missed event nearly always arrives within the next two gossip rounds.
Duration gap_timeout(const ShardState& shard) {
  return 2 * shard.options.swim.gossip_interval;
}

void count_lost_event(EventGossipState& event_gossip) {
  ++event_gossip.shard.counters.user_events_lost;
  ++event_gossip.order.lost;
}

void report_lost_events(EventGossipState& event_gossip, Instant now) {
  std::uint64_t& lost = event_gossip.order.lost;
  if (lost > 0 && event_gossip.shard.report.send(now, events::Gap{.count = lost})) lost = 0;
}

bool deliver_user_event(EventGossipState& event_gossip, Instant now,
                        const EventBuffer::Held& event) {
  report_lost_events(event_gossip, now);
  const events::User report{.time = event.time,
                            .coalesce = event.coalesce,
                            .name = event.event.name,
                            .payload = event.event.payload,
                            .benchmark = event.event.name == events::benchmark_name};
  if (event_gossip.shard.report.send(now, report)) return true;
  // Drops an event that can never fit in the ring, because it would block all later events.
  if (event_gossip.shard.report.can_ever_fit(report)) return false;
  count_lost_event(event_gossip);
  return true;
}

void deliver_up_to(EventGossipState& event_gossip, Instant now, LamportTime last) {
  event_gossip.shard.events.deliver(last, [&](const EventBuffer::Held& event) {
    return deliver_user_event(event_gossip, now, event);
  });
}

void wait_for_gap(EventGossipState& event_gossip, Instant now, LamportTime clock) {
  event_gossip.order.to = clock;
  event_gossip.shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_order),
                               now + gap_timeout(event_gossip.shard));
}

}  // namespace

void deliver_user_events(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  report_lost_events(event_gossip, now);
  EventOrder& order = event_gossip.order;
  const TimerId due = event_gossip.timer(EventGossipTimer::event_order);
  if (shard.events.undelivered() == 0) {
    if (!shard.wheel.armed(due)) order.from = shard.events.time();
    return;
  }
  const auto missing = shard.events.first_missing(order.from, shard.events.time());
  if (!missing || gap_timeout(shard) <= Duration::zero()) {
    order.from = shard.events.time();
    shard.wheel.cancel(due);
    return deliver_up_to(event_gossip, now, end_of_time);
  }
  order.from = *missing;
  deliver_up_to(event_gossip, now, *missing);  // delivers the events before the gap
  if (shard.events.undelivered() > 0 && !shard.wheel.armed(due)) {
    wait_for_gap(event_gossip, now, shard.events.time());
  }
}

void deliver_before_eviction(EventGossipState& event_gossip, Instant now, LamportTime time,
                             std::size_t bytes) {
  if (!event_gossip.shard.events.displaces(time, bytes)) return;
  event_gossip.shard.events.deliver(end_of_time, [&](const EventBuffer::Held& event) {
    if (!deliver_user_event(event_gossip, now, event)) count_lost_event(event_gossip);
    return true;
  });
}

void expect_events(EventGossipState& event_gossip, Instant now, LamportTime clock) {
  ShardState& shard = event_gossip.shard;
  if (clock <= shard.events.time() ||
      shard.wheel.armed(event_gossip.timer(EventGossipTimer::event_order)))
    return;
  event_gossip.order.from = shard.events.time();
  wait_for_gap(event_gossip, now, clock);
}

void event_order_due(EventGossipState& event_gossip, Instant now) {
  event_gossip.order.from = std::max(event_gossip.order.from, event_gossip.order.to);
  deliver_user_events(event_gossip, now);
}

}  // namespace starling
