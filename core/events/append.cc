#include "core/events/append.h"

#include "core/events/receive.h"
#include "core/events/relay.h"
#include "core/events/reports.h"
#include "core/serf/event_limits.h"

namespace starling {

namespace {

using AppendWait = OwnLog::Wait;

// Packets per batch, which bounds the time that a poll spends on them.
constexpr std::uint64_t appended_packets_max = 128;
// A log is busy if it grows by an eighth of a window, or by this many packets, within this time.
// Members then report on it, and retain it in the larger store.
constexpr unsigned busy_packets = 128;
constexpr Duration busy_period = std::chrono::seconds(1);
// The byte rate may be exceeded by what it allows in this time, which covers late wakeups.
constexpr Duration byte_rate_burst = std::chrono::milliseconds(10);
// The budget for Serf copies while the gossip queue is long. It is not zero, because the queue may
// hold the burst of another sender.
constexpr std::uint32_t long_queue_burst = 8;
constexpr Duration long_queue_interval = std::chrono::milliseconds(500);

std::uint32_t flow_window(const LogState& state) {
  // Pairs with the addition in set_busy().
  const std::int32_t busy = state.shared().busy_logs.load(std::memory_order_relaxed);
  // Peers that have the same settings must be able to retain several windows.
  const EngineOptions& options = state.shard.options;
  const std::size_t retained = options.capacity.log_store_bytes / options.swim.udp_buffer_bytes;
  const auto total =
      static_cast<std::uint32_t>(std::min<std::size_t>(flow_window_total, retained / 4));
  return std::max(total / static_cast<std::uint32_t>(std::max(busy, 1)),
                  std::clamp(total, 4u, flow_window_min));
}

// The event clock advances only with an event that Serf members receive too. Otherwise this member
// would refuse their events as too old after a leap of another cell.
LamportTime time_for(const LogState& state, const OwnLog& own) {
  return std::max(state.shard.events.time(),
                  own.id.is_fleet() ? state.fleet_clock.time() : LamportTime{});
}

void close_packet(LogState& state, OwnLog& own, Instant now) {
  SenderLog& log = *own.log;
  StoredPacket header = std::exchange(own.open, {});
  header.log = log.key;
  header.position = log.head;
  header.appended_at = now;
  header.nonce = static_cast<std::uint16_t>(1 + packet_nonce(now, 0) % UINT16_MAX);
  header.previous_nonce = log.fork.nonce;
  log.origin.clock = to_number(time_for(state, own));
  if (!std::exchange(own.open_has_start, false)) header.first_start = header.size;
  if (now >= own.period_end) {
    own.period_end = now + busy_period;
    own.period_first = log.head.packet;
  }
  if (log.head.packet - own.period_first >= std::min(busy_packets, log.reporting.window / 8u) ||
      log.head.packet >= log.reporting.slowest + log.reporting.window / 2u) {
    log.reporting.busy_until = now + log_busy_time;
  }
  state.store(log, header, own.buffer.first(header.size), now < log.reporting.busy_until);
  // Pairs with the load in Engine::log_events().
  state.shared().own_events[own.id.is_fleet()].store(log.head.event, std::memory_order_relaxed);
  begin_relay(state, now, log, 0, header.position.packet);
  if (const std::uint64_t rate = state.shard.options.events.bytes_per_second_max; rate != 0) {
    const auto cost = static_cast<Duration::rep>(header.size * std::uint64_t{1'000'000'000} / rate);
    state.budget.bytes_spent_until = std::max(state.budget.bytes_spent_until, now) + Duration(cost);
  }
}

// Returns false, and records the reason, if a limit has been reached.
bool may_write(const LogState& state, OwnLog& own, Instant now) {
  if (own.log->head.packet >= own.end) {
    own.wait = own.limited_by;
  } else if (state.budget.bytes_spent_until > now + byte_rate_burst) {
    own.wait = AppendWait::rate;
  } else {
    return true;
  }
  return false;
}

// Decides on the event's Lamport time and Serf copy.
void begin_event(LogState& state, OwnLog& own, Instant now, const commands::UserEvent& command,
                 Bytes payload) {
  ShardState& shard = state.shard;
  own.event = {.time = time_for(state, own),
               .coalesce = command.coalesce,
               .benchmark = command.benchmark,
               .auxiliary = command.auxiliary};
  own.not_for_serf = {};
  if (command.benchmark || (command.auxiliary && !command.for_serf)) return;
  // This node may gossip faster than Serf members do, so its own queue is not the only measure.
  const bool queue_is_long =
      (shard.peers_without_logs() > 0 || own.id.is_fleet()) &&
      (shard.event_queue.size() >= serf_copy_burst ||
       state.budget.gossip_spent_until > now + serf_copy_burst * serf_copy_interval);
  if (state.budget.copies_spent_until > now + (serf_copy_burst - 1) * serf_copy_interval ||
      (queue_is_long &&
       state.budget.long_queue_spent_until > now + (long_queue_burst - 1) * long_queue_interval)) {
    own.not_for_serf = "the event exceeds the rate that Serf's gossip carries";
  }
  if (command.name.size() + payload.size() > shard.options.serf.user_event_bytes_max ||
      (own.not_for_serf.empty() && check_size({command.name.size(), payload.size(), own.event.time},
                                              shard.options.serf.user_event_bytes_max))) {
    own.not_for_serf = "the event exceeds the size limit for Serf members";
  }
  if (!own.not_for_serf.empty()) return;
  own.event.serf_copy = true;
  if (queue_is_long)
    state.budget.long_queue_spent_until =
        std::max(state.budget.long_queue_spent_until, now) + long_queue_interval;
  state.budget.copies_spent_until =
      std::max(state.budget.copies_spent_until, now) + serf_copy_interval;
  shard.events.witness(own.event.time);
}

// Writes the parts from offset own.event_written on. Returns false if a limit stopped it.
bool write_event(LogState& state, OwnLog& own, Instant now, std::span<const Bytes> parts) {
  // A small event is never interrupted. A member that joined meanwhile would skip its first part,
  // although the event is acknowledged after the join.
  const bool interruptible = own.event.bytes() > own.buffer.size();
  std::size_t skipped = own.event_written;
  for (Bytes part : parts) {
    const std::size_t done = std::min(skipped, part.size());
    skipped -= done;
    for (part = part.subspan(done); !part.empty();) {
      if (interruptible && !may_write(state, own, now)) return false;
      const std::size_t count = std::min(part.size(), own.buffer.size() - own.open.size);
      std::memcpy(own.buffer.data() + own.open.size, part.data(), count);
      own.open.size = static_cast<std::uint16_t>(own.open.size + count);
      own.event_written += count;
      part = part.subspan(count);
      if (own.open.size == own.buffer.size()) close_packet(state, own, now);
    }
  }
  return true;
}

void count_wait(LogState& state, OwnLog& own, Instant now) {
  Counters& counters = state.shard.counters;
  const auto waited =
      static_cast<std::uint64_t>((now - std::exchange(own.wait_since, now)).count());
  switch (std::exchange(own.wait, AppendWait::none)) {
    case AppendWait::none:
      return;
    case AppendWait::peers:
      counters.event_wait_peers_nanoseconds += waited;
      return;
    case AppendWait::local:
      counters.event_wait_local_nanoseconds += waited;
      return;
    case AppendWait::rate:
      counters.event_wait_rate_nanoseconds += waited;
      return;
  }
}

}  // namespace

SenderLog& own_log(LogState& state, OwnLog& own, Instant now) {
  if (own.log == nullptr) {
    const std::uint64_t epoch = std::max(own.epoch_min, to_number(state.shard.events.time()));
    own.log = &find_or_add_log(state, now, own.id, epoch);
    own.log->origin.at = state.shard.options.advertise;
    // A resumed member first delivers the rest of its earlier runs.
    own.log->started =
        !state.shard.options.events.joined_at || state.shard.counters.runs_reverted > 0;
    own.began_alone = event_clock_at_join(state.event_gossip) == LamportTime{};
  }
  return *own.log;
}

std::uint32_t packet_nonce(Instant now, std::uint64_t salt) {
  const auto time = static_cast<std::uint64_t>(now.time_since_epoch().count());
  return static_cast<std::uint32_t>((time + salt) * 0x9e37'79b9'7f4a'7c15 >> 32);
}

void begin_append(LogState& state, OwnLog& own, Instant now) {
  // Serf members of other cells refuse a time that trails theirs. Pairs with note_origin().
  if (own.id.is_fleet()) {
    state.fleet_clock.join_clock(state.shard.events.time());
    state.fleet_clock.witness_clock(
        LamportTime{state.shared().fleet_clock.exchange(0, std::memory_order_relaxed)});
  }
  SenderLog& log = own_log(state, own, now);
  if (now >= log.reporting.busy_until && own.wait != AppendWait::peers) {
    own.quiet_at = now;
    own.quiet_head = log.head.packet;
  }
  count_wait(state, own, now);
  const std::uint32_t window = flow_window(state);
  FlowControl::Limit limit = own.flow.limit(now, log.head.packet, window, own.quiet_at);
  // At the start of a burst, near members report first. They must not set the pace before the
  // reports of distant members can have arrived.
  const std::uint32_t peers = state.shard.log_peers();
  if (limit.sampled < (peers <= flow_sample ? peers : flow_sample / 2) &&
      now < own.quiet_at + FlowControl::report_lifetime) {
    limit.end = std::min(limit.end, own.quiet_head + window);
  }
  log.reporting.window = static_cast<std::uint16_t>(window);
  log.reporting.slowest = limit.slowest;
  own.end = log.head.packet + appended_packets_max;
  own.limited_by = AppendWait::none;
  const std::uint64_t local =
      FlowControl::follows_slowest(now, own.quiet_at) ? note_consumed(state, log) : log.delivered;
  if (local + window < own.end) {
    own.end = local + window;
    own.limited_by = AppendWait::local;
  }
  if (limit.end < own.end && peers > 0) {
    own.end = limit.end;
    own.limited_by = AppendWait::peers;
    if (limit.slowest_member != 0) state.shard.slowest_reporter = limit.slowest_member;
  }
}

bool append_event(LogState& state, OwnLog& own, Instant now, std::uint64_t request_id,
                  const commands::UserEvent& command) {
  ShardState& shard = state.shard;
  const Bytes payload = command.content();
  if (own.event_written == 0) {
    if (!may_write(state, own, now)) return false;
    begin_event(state, own, now, command, payload);
    if (!std::exchange(own.open_has_start, true)) own.open.first_start = own.open.size;
    if (!command.auxiliary) ++own.open.starts;
    own.open.serf_copies |= own.event.serf_copy;
  }
  own.event.name = command.name;
  own.event.payload = payload;
  own.event.stamp = command.stamp;
  if (own.id.is_fleet() && command.stamp.empty() &&
      shard.options.name.size() <= event_sender_bytes_max)
    own.event.sender = shard.options.name;
  LogEventPrefix prefix;
  const std::array<Bytes, 5> parts{encode_log_event_prefix(own.event, prefix),
                                   as_bytes(own.event.sender), command.stamp,
                                   as_bytes(command.name), payload};
  if (!write_event(state, own, now, parts)) return false;

  own.event_written = 0;
  ++shard.counters.commands;
  shard.counters.log_events_sent += !command.auxiliary;
  const std::uint32_t missed = own.not_for_serf.empty() ? 0 : shard.peers_without_logs();
  shard.counters.log_events_not_for_serf += missed > 0;
  const std::uint64_t events = own.log->head.event + own.open.starts;
  shard.report.answer(now, events::Done{.request_id = request_id,
                                        .number = missed,
                                        .text = missed > 0 ? own.not_for_serf : std::string_view(),
                                        .event = events - (command.auxiliary ? 0 : 1)});
  return true;
}

void end_append(LogState& state, OwnLog& own, Instant now) {
  if (own.open.size > 0) close_packet(state, own, now);
}

void resend_end_of_log(LogState& state, OwnLog& own, Instant now) {
  SenderLog& log = *own.log;
  if (log.oldest < log.complete) return begin_relay(state, now, log, 0, log.complete - 1);
  if (own.event_written == 0) close_packet(state, own, now);  // all packets are evicted
}

Instant raise_epoch(LogState& state, OwnLog& own, Instant now) {
  if (own.log == nullptr || own.log->epoch >= own.epoch_min) return Instant::max();
  if (now < own.next_epoch_change) return own.next_epoch_change;
  own.next_epoch_change = now + epoch_change_interval;
  own.log->epoch = own.epoch_min;
  // An empty packet announces the epoch. An event that is half written has further packets anyway.
  if (own.event_written == 0) close_packet(state, own, now);
  return Instant::max();
}

}  // namespace starling
