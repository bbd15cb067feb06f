#include "core/members/lamport_order.h"

namespace starling {

namespace {

constexpr LamportTime end_of_time{UINT64_MAX};

// A missed event nearly always arrives within the next two gossip rounds.
Duration gap_timeout(const ShardState& shard) {
  return 2 * shard.options.swim.gossip_interval;
}

void count_lost_event(ShardState& shard) {
  ++shard.counters.user_events_lost;
  ++shard.event_order.lost;
}

void report_lost_events(ShardState& shard, Instant now) {
  std::uint64_t& lost = shard.event_order.lost;
  if (lost > 0 && shard.report.send(now, events::Gap{.count = lost})) lost = 0;
}

bool deliver_user_event(ShardState& shard, Instant now, const EventBuffer::Held& event) {
  report_lost_events(shard, now);
  const events::User report{.time = event.time,
                            .coalesce = event.coalesce,
                            .name = event.event.name,
                            .payload = event.event.payload};
  if (shard.report.send(now, report)) return true;
  // Drops an event that can never fit in the ring, because it would block all later events.
  if (shard.report.can_ever_fit(report)) return false;
  count_lost_event(shard);
  return true;
}

void deliver_up_to(ShardState& shard, Instant now, LamportTime last) {
  shard.events.deliver(
      last, [&](const EventBuffer::Held& event) { return deliver_user_event(shard, now, event); });
}

void wait_for_gap(ShardState& shard, Instant now, LamportTime clock) {
  shard.event_order.to = clock;
  shard.wheel.arm(timer(FixedTimer::event_order), now + gap_timeout(shard));
}

}  // namespace

void deliver_user_events(ShardState& shard, Instant now) {
  report_lost_events(shard, now);
  EventOrder& order = shard.event_order;
  const TimerId due = timer(FixedTimer::event_order);
  if (shard.events.undelivered() == 0) {
    if (!shard.wheel.armed(due)) order.from = shard.events.time();
    return;
  }
  const auto missing = shard.events.first_missing(order.from, shard.events.time());
  if (!missing || gap_timeout(shard) <= Duration::zero()) {
    order.from = shard.events.time();
    shard.wheel.cancel(due);
    return deliver_up_to(shard, now, end_of_time);
  }
  order.from = *missing;
  deliver_up_to(shard, now, *missing);  // delivers the events before the gap
  if (shard.events.undelivered() > 0 && !shard.wheel.armed(due)) {
    wait_for_gap(shard, now, shard.events.time());
  }
}

void deliver_before_eviction(ShardState& shard, Instant now, LamportTime time, std::size_t bytes) {
  if (!shard.events.displaces(time, bytes)) return;
  shard.events.deliver(end_of_time, [&](const EventBuffer::Held& event) {
    if (!deliver_user_event(shard, now, event)) count_lost_event(shard);
    return true;
  });
}

void expect_events(ShardState& shard, Instant now, LamportTime clock) {
  if (clock <= shard.events.time() || shard.wheel.armed(timer(FixedTimer::event_order))) return;
  shard.event_order.from = shard.events.time();
  wait_for_gap(shard, now, clock);
}

void event_order_due(ShardState& shard, Instant now) {
  shard.event_order.from = std::max(shard.event_order.from, shard.event_order.to);
  deliver_user_events(shard, now);
}

}  // namespace starling
