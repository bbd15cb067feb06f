#include "core/shard/shard_impl.h"

#include "core/shard/packets_in.h"
#include "core/shard/shard_messages_in.h"
#include "core/state/broadcast.h"
#include "core/state/freshness.h"
#include "core/state/overload.h"
#include "core/state/route.h"
#include "core/state/shard_requests.h"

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

// Each release of idle memory costs a system call, and page faults at the next use.
constexpr Duration idle_check_interval = std::chrono::seconds(1);
// The four broadcast queues, the event ring and the stream sessions.
constexpr std::uint32_t idle_parts = 6;

std::array<Dissemination*, 4> broadcast_queues(ShardState& shard) {
  return {&shard.broadcasts, &shard.intent_queue, &shard.query_queue, &shard.event_queue};
}

// Sets the enqueue time for messages queued during this poll.
void set_queue_times(ShardState& shard, Instant now) {
  for (Dissemination* queue : broadcast_queues(shard)) queue->set_time(now);
}

}  // namespace

std::size_t ShardImpl::footprint(const EngineOptions& options) {
  return ShardState::footprint(options, Components::timer_count(options)) +
         Components::footprint(options);
}

ShardImpl::ShardImpl(Arena& arena, const EngineOptions& options, Instant start_at, ShardRings rings,
                     ShardPlacement placement)
    : shard_(arena, options, start_at, std::move(rings.events), std::move(placement),
             Components::timer_count(options)),
      components_(arena, shard_, options, start_at, std::move(rings.logs)),
      user_events_(shard_, components_.logs, *components_.event_gossip,
                   std::move(rings.user_events)),
      commands_(std::move(rings.commands)) {
  start(start_at);
}

void ShardImpl::start(Instant now) {
  const EngineOptions& options = shard_.options;
  set_queue_times(shard_, now);
  start_coordinates(*components_.coordinates);
  host(*components_.membership, now, {options.name, options.advertise, as_bytes(options.meta)});
  for (const HostedMember& member : options.hosted)
    host(*components_.membership, now, HostedView(member));

  components_.detector.start(now);
  start_push_pulls(*components_.sync, now);
  start_reaper(*components_.membership, now);
  start_reconnects(*components_.sync, now);
  start_gossip(*components_.gossip, now);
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
  shard_.walks.begin_poll(budget);
  const std::size_t walks = shard_.walks.queued().size();
  const bool flushed = flush_reports(now);
  set_queue_times(shard_, now);
  begin_freshness(shard_, now);

  UserEventQueue::Taken user_events = user_events_.take(now, budget);
  const Commands commands = take_commands(now, budget);
  shard_.overload.full_polls = rx.size() >= rx_burst_size ? shard_.overload.full_polls + 1 : 0;
  const std::uint32_t loads = table_loads(shard_);
  const bool more_shard_messages = apply_shard_messages(shard_, components_, now, budget);
  const auto [taken, log_messages] = apply_packets(shard_, components_, now, rx, budget);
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
  const bool more_streams = continue_streams(*components_.sync, now, budget);
  if (walks > 0 && !shard_.pause_guard.waits(now)) resume_walks(now, walks);
  event_gossip_tick(*components_.event_gossip, now);
  components_.detector.end_poll(now);
  const SenderLogs::PollEnd logs = components_.logs.end_poll(now);
  const Instant time_due = components_.time.end_poll(now);
  deliver_user_events(*components_.event_gossip, now);
  finish_broadcasts(*components_.membership, now);
  report_join_progress(*components_.sync, now, more_shard_messages ? 0 : loads);
  report_pending_stats(*components_.stats, now);
  arm_gossip(*components_.gossip, now);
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
  const bool more =
      more_shard_messages || !all_fired || taken < rx.size() || commands.more || more_streams;
  result.next_due = more          ? now
                    : timers_wait ? now + backlog_recheck_interval
                                  : shard_.wheel.next_due();
  result.next_due = std::min({result.next_due, user_events.next_due, logs.next_due, time_due});
  if (!flushed || (!timers_wait && !shard_.walks.queued().empty())) result.next_due = now;
  shard_.walks.end_poll();
  // Nothing wakes the shard when the application drains its events, so poll again soon.
  if (commands.waiting || shard_.report.waits()) {
    result.next_due = std::min(result.next_due, now + backlog_recheck_interval);
  }
  shard_.pause_guard.end(result.next_due);
  shard_.overload.poll_due = result.next_due;
  if (now >= next_idle_check_) {
    next_idle_check_ = now + idle_check_interval;
    idle_parts_left_ = idle_parts;
  }
  return result;
}

MutableBytes ShardImpl::take_idle_memory() {
  MutableBytes idle = take_idle_stream_memory(*components_.sync);
  while (idle.empty() && idle_parts_left_ > 0) idle = take_idle_part(--idle_parts_left_);
  return idle;
}

MutableBytes ShardImpl::take_idle_part(std::uint32_t part) {
  const auto queues = broadcast_queues(shard_);
  if (part < queues.size()) return queues[part]->take_idle_memory();
  return part == queues.size() ? shard_.report.take_idle_memory()
                               : take_idle_stream_pool(*components_.sync);
}

// Takes commands one at a time, because the response to one may fill the event ring, and no command
// may be accepted after that.
ShardImpl::Commands ShardImpl::take_commands(Instant now, const Budget& budget) {
  Commands commands;
  const auto take = [&](Bytes record) { route_command(shard_, components_, now, record); };
  while (!commands.more) {
    if (!accepts_commands(shard_, components_)) {
      commands.waiting = !commands_.empty();
      break;
    }
    if (commands_.drain(1, take) == 0) break;
    commands.more = ++commands.taken == commands_per_poll || budget.spent();
    // A burst of best-effort messages waits for the tx buffers of the next poll.
    commands.more |=
        shard_.out.filled() > 0 &&
        shard_.out.packets_left() < shard_.out.packets_reserved() + Fragment::count_max;
  }
  return commands;
}

bool ShardImpl::on_stream(Instant now, const StreamEvent& event) {
  shard_.out.drop_taken_ops();
  if (!shard_.out.accepts_stream_events()) return false;
  begin_freshness(shard_, now);
  if (!components_.detector.on_stream(now, event))
    apply_stream_event(*components_.sync, now, event);
  return true;
}

bool ShardImpl::owes_response(StreamId stream) {
  return serves_request(*components_.sync, stream);
}

bool ShardImpl::fire_timers(Instant now, const Budget& budget) {
  std::uint32_t left = timers_per_poll;
  return shard_.wheel.advance(
      now, [&](TimerId id) { return fire(now, id) && --left > 0 && !budget.spent(); },
      [&] { return budget.spent(); });
}

void ShardImpl::resume_walks(Instant now, std::size_t count) {
  const Walks& walks = shard_.walks;
  while (!walks.queued().empty()) {
    if (!fire(now, walks.queued().front()) || --count == 0 || walks.budget_spent()) return;
  }
}

bool ShardImpl::flush_reports(Instant now) {
  Slice slice(shard_.walks);
  shard_.report.flush(now, shard_.members, shard_.serf, [&](Slot slot) {
    release_row(*components_.membership, slot);
    slice.charge(row_cost::update);
    return !slice.interrupted();
  });
  return !slice.interrupted();
}

bool ShardImpl::fire(Instant now, TimerId id) {
  if (shard_.out.packets_left() <
      std::max(gossip_packets_max(shard_), components_.detector.packets_per_timer())) {
    if (!shard_.walks.pending(id)) shard_.wheel.arm(id, now);
    return false;
  }
  shard_.walks.cancel(id);
  if (id == requests_timer) {
    resend_requests(shard_, now);
  } else {
    components_.fire(now, id);
  }
  return true;
}

}  // namespace starling
