#include "core/shard/shard_impl.h"

#include "core/exchange/digest_sync.h"
#include "core/exchange/event_fetch.h"
#include "core/exchange/event_repair.h"
#include "core/exchange/event_trace.h"
#include "core/exchange/member_fetch.h"
#include "core/exchange/reconnect.h"
#include "core/exchange/stream_sessions.h"
#include "core/members/lamport_order.h"
#include "core/node/broadcast.h"
#include "core/node/coordinate_update.h"
#include "core/node/overload.h"
#include "core/node/remove.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"
#include "core/rounds/event_gossip.h"
#include "core/rounds/gossip.h"
#include "core/rounds/reap.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/packets_in.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/shard_messages_in.h"
#include "core/shard/stats.h"

namespace starling {

namespace {

// Commands executed per poll; the rest wait for the next poll.
constexpr std::size_t commands_per_poll = 64;
// Timers fired per poll. Each takes a few microseconds; an expiring suspicion takes longest.
constexpr std::uint32_t timers_per_poll = 64;
constexpr Duration timer_yield_max = std::chrono::milliseconds(1);

// Interval for rechecking whether the application has drained events, or whether the other shards
// have read their input after a pause.
constexpr Duration backlog_recheck_interval = std::chrono::milliseconds(10);

// Sets the enqueue time for messages queued during this poll.
void set_queue_times(ShardState& shard, Instant now) {
  for (Dissemination* queue :
       {&shard.broadcasts, &shard.intent_queue, &shard.query_queue, &shard.event_queue}) {
    queue->set_time(now);
  }
}

std::uint32_t component_timers(const CapacityOptions& capacity) {
  return Detector::timer_count(capacity) + SenderLogs::timer_count(capacity);
}

}  // namespace

std::size_t ShardImpl::footprint(const EngineOptions& options) {
  return ShardState::footprint(options, component_timers(options.capacity)) +
         Detector::footprint(options) + SenderLogs::footprint(options);
}

ShardImpl::ShardImpl(Arena& arena, const EngineOptions& options, Instant start_at, ShardRings rings,
                     ShardPlacement placement)
    : shard_(arena, options, start_at, std::move(rings.events), std::move(placement),
             component_timers(options.capacity)),
      detector_(arena, shard_, shard_.timers.components),
      logs_(arena, shard_, std::move(rings.logs),
            shard_.timers.components + Detector::timer_count(options.capacity), start_at),
      user_events_(shard_, logs_, std::move(rings.user_events)),
      commands_(std::move(rings.commands)) {
  start(start_at);
}

void ShardImpl::start(Instant now) {
  const SwimOptions& swim = shard_.options.swim;
  const SerfOptions& serf = shard_.options.serf;
  const EngineOptions& options = shard_.options;
  set_queue_times(shard_, now);
  start_coordinates(shard_);
  host(shard_, now, {options.name, options.advertise, as_bytes(options.meta)});
  for (const HostedMember& member : options.hosted) host(shard_, now, HostedView(member));

  const auto arm = [&](FixedTimer id, Duration after) {
    if (after.count() > 0) shard_.wheel.arm(timer(id), now + after);
  };
  gossip_tick_ = now;
  detector_.start(now);
  if (swim.push_pull_interval.count() > 0 && shard_.id == shard_zero) {
    // A random offset keeps nodes that started together from synchronizing their push/pulls.
    const auto spread = static_cast<std::uint64_t>(swim.push_pull_interval.count());
    arm(FixedTimer::push_pull,
        Duration(static_cast<std::int64_t>(shard_.rng.below(spread))) + swim.push_pull_interval);
  }
  arm(FixedTimer::reap, serf.reap_interval);
  arm(FixedTimer::reconnect, serf.reconnect_interval);
  arm(FixedTimer::queue_check, serf.queue_check_interval);
  shard_.publish();
}

PollResult ShardImpl::poll(Instant now, std::span<const RxPacket> rx, std::span<TxPacket> tx,
                           const Budget& budget) {
  record_poll_start(shard_, now);
  shard_.pause_guard.begin(now);
  // After a pause, check whether the other shards have read their input. Do so before reading shard
  // messages, so that this poll sees everything that they forwarded.
  const Instant pause = shard_.pause_guard.since();
  const bool others_caught_up =
      pause == Instant::min() || shard_.alone() || shard_.view->drained_since(pause, shard_.id);
  shard_.out.lend(tx);
  shard_.out.drop_taken_ops();
  shard_.report.flush(now, shard_.members, shard_.serf,
                      [&](Slot slot) { release_row(shard_, slot); });
  set_queue_times(shard_, now);

  UserEventQueue::Taken user_events = user_events_.take(now, budget);
  const Commands commands = take_commands(now, budget);
  shard_.overload.full_polls = rx.size() >= rx_burst_size ? shard_.overload.full_polls + 1 : 0;
  const bool more_shard_messages = apply_shard_messages(shard_, components(), now, budget);
  const auto [taken, log_messages] = apply_packets(shard_, components(), now, rx, budget);
  // Flow control bounds the backlog of the sender logs, so it must not suspend failure detection.
  if (log_messages > 0 && taken - log_messages < rx_burst_size) shard_.overload.full_polls = 0;
  if (user_events.count == 0 && user_events.next_due > now &&
      user_events.next_due != Instant::max()) {
    user_events = user_events_.take(now, budget);  // a report may have ended the wait
  }
  const bool all_read = rx.empty() && !more_shard_messages;
  if (all_read && others_caught_up) shard_.pause_guard.caught_up();
  shard_.out.begin_timers();
  // If the budget left input unprocessed, delay timers by up to timer_yield_max: that input may
  // contain the ack that a timer is waiting for.
  const bool cut_short = budget.clock != nullptr && (taken < rx.size() || more_shard_messages) &&
                         shard_.wheel.next_due() > now - timer_yield_max;
  const bool timers_wait = shard_.pause_guard.waits(now) || cut_short;
  const bool all_fired = timers_wait ? all_read : fire_timers(now, budget);
  event_gossip_tick(shard_, now);
  detector_.end_poll(now);
  const SenderLogs::PollEnd logs = logs_.end_poll(now);
  deliver_user_events(shard_, now);
  finish_broadcasts(shard_, now);
  report_pending_stats(shard_, now);
  arm_gossip(now);
  shard_.publish();
  if (rx.empty() && !shard_.alone()) {
    // Pairs with the acquire load in NodeView::drained_since().
    shard_.view->shard(shard_.id).last_drained.store(now.time_since_epoch().count(),
                                                     std::memory_order_release);
  }

  PollResult result;
  result.rx_consumed = static_cast<std::uint32_t>(taken);
  result.tx_count = static_cast<std::uint32_t>(shard_.out.filled());
  shard_.out.lend({});  // return the buffers to the caller; stream events have no tx buffers
  result.shards_to_wake = shard_.queues.take_written();
  result.events_ready =
      shard_.report.take_sent() || commands.taken + user_events.count > 0 || logs.delivered;
  const bool more = more_shard_messages || !all_fired || taken < rx.size() || commands.more;
  result.next_due = more          ? now
                    : timers_wait ? now + backlog_recheck_interval
                                  : shard_.wheel.next_due();
  result.next_due = std::min({result.next_due, user_events.next_due, logs.next_due});
  // Nothing wakes the shard when the application drains its events, so poll again soon.
  if (commands.waiting || shard_.report.waits()) {
    result.next_due = std::min(result.next_due, now + backlog_recheck_interval);
  }
  shard_.pause_guard.end(result.next_due);
  shard_.overload.poll_due = result.next_due;
  return result;
}

// Takes commands one at a time, because the response to one may fill the event ring, and no command
// may be accepted after that.
ShardImpl::Commands ShardImpl::take_commands(Instant now, const Budget& budget) {
  Commands commands;
  const auto take = [&](Bytes record) { route_command(shard_, components(), now, record); };
  while (!commands.more) {
    if (!accepts_commands(shard_)) {
      commands.waiting = !commands_.empty();
      break;
    }
    if (commands_.drain(1, take) == 0) break;
    commands.more = ++commands.taken == commands_per_poll || budget.spent();
  }
  return commands;
}

bool ShardImpl::on_stream(Instant now, const StreamEvent& event) {
  shard_.out.drop_taken_ops();
  if (!shard_.out.accepts_stream_events()) return false;
  if (!detector_.on_stream(now, event)) apply_stream_event(shard_, now, event);
  return true;
}

// An idle single-shard node is not woken for gossip ticks. With several shards the tick always
// runs, because it also counts the gossip targets for the other shards.
void ShardImpl::arm_gossip(Instant now) {
  const Duration interval = shard_.options.swim.gossip_interval;
  const TimerId tick = timer(FixedTimer::gossip);
  if (interval <= Duration::zero()) return;
  // A peer that receives an id must request the update, which adds latency at each hop.
  // Announcements therefore get an immediate extra round, at most once per interval. Regular ticks
  // keep their phase: if they followed the updates, all nodes would gossip at the same instants,
  // and an update would advance only one hop per interval.
  const TimerId surplus = timer(FixedTimer::gossip_surplus);
  if (shard_.announcements_queued && !shard_.is_overloaded() && !shard_.wheel.armed(surplus)) {
    shard_.wheel.arm(surplus, std::max(now, last_announce_round_ + interval));
  }
  if (shard_.wheel.armed(tick)) return;
  if (shard_.alone() && !has_queued_gossip(shard_)) return;
  shard_.wheel.arm(tick, gossip_tick_ + ((now - gossip_tick_) / interval + 1) * interval);
}

bool ShardImpl::fire_timers(Instant now, const Budget& budget) {
  std::uint32_t left = timers_per_poll;
  return shard_.wheel.advance(
      now, [&](TimerId id) { return fire(now, id) && --left > 0 && !budget.spent(); });
}

bool ShardImpl::fire(Instant now, TimerId id) {
  if (shard_.out.packets_left() <
      std::max(gossip_packets_max(shard_), detector_.packets_per_timer())) {
    shard_.wheel.arm(id, now);
    return false;
  }
  const TimerRanges& ranges = shard_.timers;
  const auto number = static_cast<std::uint32_t>(id);
  if (number < ranges.waiters) {
    fire_fixed(now, static_cast<FixedTimer>(number));
  } else if (number < ranges.prunes) {
    wait_due(shard_, now, number - ranges.waiters);
  } else if (number < ranges.sessions) {
    prune_due(shard_, now, number - ranges.prunes);
  } else if (number < ranges.queries) {
    session_due(shard_, now, number - ranges.sessions);
  } else if (number < ranges.leaves) {
    query_due(shard_, now, number - ranges.queries);
  } else if (number < ranges.components) {
    leave_due(shard_, now, shard_.hosted.at(number - ranges.leaves));
  } else if (logs_.owns_timer(id)) {
    logs_.on_timer(now, id);
  } else {
    detector_.on_timer(now, id);
  }
  return true;
}

void ShardImpl::fire_fixed(Instant now, FixedTimer id) {
  switch (id) {
    case FixedTimer::gossip:
      gossip_tick_ = now;
      shard_.announcements_queued = false;
      return gossip_tick(shard_, now);
    case FixedTimer::push_pull:
      return shard_.sync ? sync_tick(shard_, now) : push_pull_tick(shard_, now);
    case FixedTimer::sync:
      return sync_due(shard_, now);
    case FixedTimer::sync_request:
      return sync_request_due(shard_, now);
    case FixedTimer::reap:
      return reap_tick(shard_, now);
    case FixedTimer::reconnect:
      return reconnect_tick(shard_, now);
    case FixedTimer::queue_check:
      return queue_check_tick(shard_, now);
    case FixedTimer::gossip_surplus:
      if (!shard_.announcements_queued ||
          now < last_announce_round_ + shard_.options.swim.gossip_interval) {
        return gossip_surplus_tick(shard_, now);
      }
      shard_.announcements_queued = false;
      last_announce_round_ = now;
      return gossip_tick(shard_, now);
    case FixedTimer::requests:
      return resend_requests(shard_, now);
    case FixedTimer::leave_more:
      return leave_more(shard_, now);
    case FixedTimer::event_repair:
      return event_repair_due(shard_, now);
    case FixedTimer::event_order:
      return event_order_due(shard_, now);
    case FixedTimer::event_gossip:
      return event_gossip_due(shard_, now);
    case FixedTimer::event_wants:
      return request_events(shard_, now);
    case FixedTimer::member_wants:
      return request_member_updates(shard_, now);
    case FixedTimer::provisional_events:
      return shard_.events.confirm_provisional();
    case FixedTimer::event_trace:
      return event_trace_due(shard_, now);
    case FixedTimer::digest_rekey:
      return rekey_digest_more(shard_, now);
    case FixedTimer::coded_symbols:
      return coded_symbols_due(shard_, now);
    case FixedTimer::count:
      return;
  }
}

}  // namespace starling
