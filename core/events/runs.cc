#include "core/events/runs.h"

#include <algorithm>
#include <cstring>

#include "core/events/append.h"
#include "core/events/heads.h"
#include "core/events/receive.h"
#include "core/events/relay.h"

namespace starling {

namespace {

void note_revert(OwnLog& own, const Endpoint& witness, std::uint64_t packet) {
  if (own.revert) packet = std::min(packet, own.revert->packet);
  own.revert = {witness, std::min(packet, own.acked)};
}

// Returns by how much the join may precede EventOptions::joined_at.
Duration join_correction(const ShardState& shard, Instant now) {
  constexpr Duration unknown = std::chrono::years(100);
  if (!shard.options.events.joined_at) return {};
  const Downtime& downtime = shard.options.events.downtime;
  const std::uint64_t now_us = time_us_at(now, shard.view->clock.lead());
  const Duration deficit = downtime.deficit(now_us, now - shard.created);
  // Even the cluster time precedes the last checkpoint.
  if (downtime.length == Duration::zero() && downtime.end_us != 0 &&
      downtime.deficit(now_us, now - shard.created - clock_tolerance) == Duration::zero())
    return unknown;
  // The cluster time follows small errors of the wall clock, before and after the downtime.
  // An excess does not count, because the cluster time itself may have stepped back.
  return clock_tolerance + deficit;
}

// Returns the corrections of the downtime that the cluster time has shown since the last call.
DowntimeWalk begin_downtime_walk(LogState& state, Instant now) {
  const ShardState& shard = state.shard;
  // The only member of a cell may have no voter.
  DowntimeWalk walk{.decides_join = !state.downtime_deficit &&
                                    (shard.view->clock.has_voted() ||
                                     (state.surveyed && state.tree.occupied().empty()))};
  if (walk.decides_join || (state.downtime_deficit && now < shard.created + Downtime::deficit_time))
    state.downtime_deficit = join_correction(shard, now);
  const Duration excess = shard.options.events.downtime.excess(
      time_us_at(now, shard.view->clock.lead()), now - shard.created);
  if (excess > state.downtime_excess + ClusterClock::following_max)
    walk.excess = excess - std::exchange(state.downtime_excess, excess);
  if (walk.decides_join || walk.excess > Duration::zero()) walk.end = state.logs.size();
  return walk;
}

void correct_log(LogState& state, Instant now, SenderLog& log, const DowntimeWalk& walk) {
  if (walk.decides_join && log.head_at < state.since(log.id)) {
    state.skip_old(log, log.head, log.head_at);
  } else if (walk.decides_join && !log.has_start() && log.delivered < log.head.packet) {
    state.horizon.on_news(now, log.head_at);  // it may have looked older than the join
  }
  if (walk.excess == Duration::zero()) return;
  const Instant created = state.shard.created;
  if (log.head_at + walk.excess <= created) state.set_head_time(log, log.head_at + walk.excess);
  if (log.mark_at + walk.excess <= created) log.mark_at += walk.excess;
  state.comparison.publish(log, log.checksum);
  state.mark_ready(log);
}

// The stores still have the packets that a gap has made the log discard.
const StoredPacket* written_packet(const LogState& state, const SenderLog& log,
                                   std::uint64_t number) {
  const StoredPacket* const quiet = state.quiet_store.find(log.key, number);
  return quiet != nullptr ? quiet : state.busy_store.find(log.key, number);
}

// Begins the empty log with samples of the packets before `end`, at doubling distances. A peer has
// acked them, but it may have lacked the forgotten ones.
void write_samples(LogState& state, Instant now, const SenderLog& old, SenderLog& log,
                   std::uint64_t end) {
  const StoredPacket* const first_resent = state.packet(old, std::max(end, old.oldest));
  const Instant at = first_resent != nullptr ? first_resent->appended_at : now;
  Writer out(state.writer(log.id)->buffer);
  const StoredPacket* sample = state.packet(old, end - 1);
  for (std::uint64_t step = 1; sample != nullptr && out.space() >= sizeof(RevertSample);
       step *= 2) {
    const std::uint64_t number = sample->position.packet;
    const StoredPacket* const earlier = state.packet(old, number - step);
    const std::uint64_t events =
        sample->end().event - (earlier != nullptr ? earlier->end() : old.mark).event;
    write_fields(
        RevertSample{old.id.run, number, sample->nonce, age_ms_of(at, sample->appended_at), events},
        out);
    sample = earlier;
  }
  const auto size = static_cast<std::uint16_t>(out.size());
  state.store(log, {.log = log.key, .appended_at = at, .first_start = size, .previous_nonce = 1},
              out.written(), false);
  log.delivered = log.complete;
}

// Copies the packets from `first` on to the empty log, and returns the number of their events.
std::uint64_t move_packets(LogState& state, Instant now, SenderLog& old, SenderLog& log,
                           std::uint64_t first) {
  const std::uint64_t delivered = old.delivered;
  // After a second revert, the samples of the first may be among the unacked packets.
  const StoredPacket* const front = first == 0 ? state.packet(old, 0) : nullptr;
  if (front == nullptr || front->previous_nonce == 0) write_samples(state, now, old, log, first);
  std::uint64_t undelivered = 0;  // events that the new log delivers instead
  for (std::uint64_t number = std::max(first, old.oldest); number < old.head.packet; ++number) {
    const StoredPacket* const stored = state.packet(old, number);
    if (stored == nullptr) continue;
    StoredPacket header = *stored;
    header.log = log.key;
    header.position = log.head;
    if (log.head.packet > 0) header.previous_nonce = log.fork.nonce;
    const MutableBytes bytes = state.writer(log.id)->buffer.first(header.size);
    std::ranges::copy(stored->bytes(), bytes.begin());
    state.store(log, header, bytes, old.head.packet - first > flow_window_min);
    number < delivered ? void(log.delivered = log.complete) : void(undelivered += header.starts);
  }
  log.events_accounted = log.head.event - undelivered;
  log.copied = log.complete;
  log.skipped = true;  // tells the reader its place, which a restart needs
  begin_relay(state, now, log, 0, log.oldest);
  // The rest of an event that the application has begun to read has another log id.
  const bool cut_off = delivered < old.head.packet || state.writer(log.id)->event_written > 0;
  state.discard_before(old, old.head.packet);
  old.skipped = cut_off;
  old.events_accounted = std::min(old.events_accounted + undelivered, old.head.event);
  state.mark_ready(old);
  return log.head.event;
}

// Returns the log that `own` has written so far, if any. The next event begins another one.
SenderLog* close_own_log(LogState& state, OwnLog& own) {
  own.revert.reset();
  own.acked = own.transferred = own.period_first = own.quiet_head = 0;
  own.flow = {};
  SenderLog* const old = std::exchange(own.log, nullptr);
  if (old == nullptr) return nullptr;
  end_relay(state, *old);
  own.epoch_min = std::max({own.epoch_min, old->epoch, old->epoch + 1});  // saturates
  return old;
}

}  // namespace

void resume_logs(LogState& state, Instant start) {
  for (const LogPlace& place : state.shard.options.events.places) {
    if (state.owner(place.log.sender) != state.shard.id) continue;
    if (check_own_log(state, place.log, UINT64_MAX, {})) replace_reverted_run(state, start);
    const Instant appended_at = start + place.appended_at.time_since_epoch();
    SenderLog& log = find_or_add_log(state, start, place.log, place.epoch);
    log.origin.at = place.origin;
    state.skip_old(log, place.position, appended_at, true);
    state.set_head_time(log, appended_at);
    log.fork = {place.position.packet, place.nonce};
    log.old_reported = place.position.packet;
    if (place.old) continue;
    log.resumed = true;
    // A run without a delivered event still waits for the sender's earlier runs.
    log.started = place.position.event + place.taken > 0;
    log.offset = place.offset;
    log.taken = place.taken;
    log.events_accounted += place.taken;
  }
  for (const LogPlace& head : state.shard.options.events.heads) {
    if (state.owner(head.log.sender) != state.shard.id || state.writer(head.log)) continue;
    SenderLog& log = find_or_add_log(state, start, head.log, head.epoch);
    log.origin.at = head.origin;
    state.extend(log, head.position, start + head.appended_at.time_since_epoch());
    // The earlier run may have ended before its consumers had the gap for this head.
    state.horizon.on_news(start, start + head.appended_at.time_since_epoch());
  }
  const EngineOptions& options = state.shard.options;
  if (options.events.joined_at && options.events.downtime.end_us != 0 &&
      options.environment.wall_us != nullptr)
    state.downtime_deficit.reset();
}

bool correct_downtime(LogState& state, Instant now) {
  const ShardState& shard = state.shard;
  DowntimeWalk& walk = state.downtime_walk;
  if (walk.next == walk.end) walk = begin_downtime_walk(state, now);
  for (Slice slice(shard.walks); walk.next < walk.end; ++walk.next) {
    if (!slice.take(row_cost::update)) return false;
    correct_log(state, now, state.logs.at(walk.next), walk);
  }
  if (shard.options.events.joined_at && state.downtime_deficit) {
    state.horizon.on_restart(now, shard.created - shard.options.events.downtime.length -
                                      *state.downtime_deficit + state.downtime_excess);
  }
  return true;
}

bool check_own_log(LogState& state, const LogId& log, std::uint64_t end, const Endpoint& from) {
  if (state.writer(log) == nullptr) return false;
  OwnLog& own = *state.writer(log);
  if (end > (own.log == nullptr ? 0 : own.log->head.packet)) note_revert(own, from, end);
  return true;
}

bool has_conflict(LogState& state, SenderLog& log, const LogData& data) {
  LogFork& fork = log.fork;
  const std::uint64_t number = data.position.packet;
  const auto differ = [](std::uint16_t one, std::uint16_t other) {
    return one != other && one != 0 && other != 0;
  };
  const StoredPacket* const known = state.packet(log, number);
  if (known == nullptr && number < fork.end && number < log.complete)
    fork.unverified = std::min(fork.unverified, number);
  // A packet that fills a hole must fit both of its neighbors.
  const StoredPacket* const before = number < fork.end ? state.packet(log, number - 1) : nullptr;
  const StoredPacket* const after = state.packet(log, number + 1);
  if ((known != nullptr && differ(known->nonce, data.nonce)) ||
      (before != nullptr && differ(before->nonce, data.previous_nonce)) ||
      (after != nullptr && differ(after->previous_nonce, data.nonce)) ||
      (number + 1 == fork.end && differ(fork.nonce, data.nonce)) ||
      (number == fork.end && differ(fork.nonce, data.previous_nonce))) {
    fork.conflict = std::min({number, fork.unverified, fork.conflict.value_or(number)});
    state.mark_ready(log);
  }
  return fork.conflict.has_value();
}

bool was_delivered_before(LogState& state, SenderLog& log, const StoredPacket& stored) {
  const auto is_original = [&](const SenderLog& old, std::uint64_t number) {
    if (number >= old.written_end) return false;
    const StoredPacket* const other = written_packet(state, old, number);
    return other != nullptr && other->nonce == stored.nonce &&
           std::ranges::equal(other->bytes(), stored.bytes());
  };
  auto& original = log.fork.original;
  if (!log.fork.resent) return false;
  // After a restart or an eviction, only the time shows that this member cannot have had the
  // packet.
  bool unverifiable = false;
  state.logs.for_each_run(log.id, [&](const SenderLog& old) {
    unverifiable |=
        &old != &log && old.started && old.mark_at + age_error_max >= stored.appended_at;
  });
  if (unverifiable) return true;
  if (!original) {
    std::uint32_t left = flow_window_total;  // the sender had no more packets in flight
    state.logs.for_each_run(log.id, [&](const SenderLog& old) {
      for (std::uint64_t end = old.written_end; end > 0 && left > 0; --end, --left) {
        if (is_original(old, end - 1)) original = {old.key, end - 1 - stored.position.packet};
      }
    });
  }
  const SenderLog* const old = original ? state.logs.find(original->log) : nullptr;
  return log.fork.resent =
             old != nullptr && is_original(*old, original->packet + stored.position.packet);
}

std::uint64_t shadowed_events(LogState& state, const SenderLog& log, const StoredPacket& samples) {
  // `beyond` has those of the sample that spans the end of this member's packets.
  std::uint64_t events = 0, beyond = 0;
  for (Reader in(samples.bytes()); in.left() > 0;) {
    const auto sample = read_fields<RevertSample>(in);
    const SenderLog* const old = state.logs.find(LogId{log.id.sender, sample.run});
    if (!in.ok() || old == nullptr || !old->started) break;
    const std::uint64_t end = std::max(old->written_end, old->mark.packet);
    if (sample.packet + 1 >= end) beyond = sample.packet >= end && end > 0 ? sample.events : 0;
    if (sample.packet >= end) continue;
    // Without the packet, only its time can show that this member has not had it.
    const StoredPacket* const own = written_packet(state, *old, sample.packet);
    const Instant appended_at = samples.appended_at - std::chrono::milliseconds(sample.age_ms);
    if (own == nullptr && sample.packet >= old->mark.packet) continue;  // a gap has counted it
    if (own != nullptr ? own->nonce == sample.nonce : appended_at <= old->mark_at + age_error_max)
      break;
    events += sample.events;
  }
  return events + beyond;
}

std::uint64_t overwritten_events(const LogState& state, const SenderLog& log) {
  std::uint64_t events = 0;
  for (std::uint64_t end = log.written_end;
       log.fork.conflict && end > 0 && log.written_end - end < flow_window_total; --end) {
    const StoredPacket* const stored = written_packet(state, log, end - 1);
    if (stored == nullptr || stored->appended_at - age_error_max <= log.fork.ahead_at) break;
    events += stored->starts;
  }
  return events;
}

void apply_log_conflict(LogState& state, const Endpoint& from, const LogConflict& conflict) {
  if (OwnLog* const own = state.writer(conflict.log)) note_revert(*own, from, conflict.packet);
}

Instant replace_reverted_run(LogState& state, Instant now) {
  OwnLog& shown = state.own.front().revert ? state.own.front() : state.own.back();
  if (!shown.revert) return Instant::max();
  if (now < shown.next_epoch_change) return shown.next_epoch_change;
  const Endpoint witness = shown.revert->witness;

  // Two reverts to one snapshot have the same random numbers, but not the same nanosecond.
  state.set_run(state.own_id.run + 1 +
                packet_nonce(now, state.own_id.run) % (LogId::fleet_bit - 1));
  // These pair with the loads in apply_ping() and announces_run().
  state.shared().run.store(state.own_id.run, std::memory_order_relaxed);
  state.shared().run_began.store(Instant{}, std::memory_order_relaxed);
  ++state.shard.counters.runs_reverted;
  std::uint64_t resent = 0;
  for (OwnLog& own : state.own) {
    const std::uint64_t first = own.revert ? own.revert->packet : own.acked;
    own.next_epoch_change = now + epoch_change_interval;
    SenderLog* const old = close_own_log(state, own);
    if (old == nullptr) continue;
    old->fork.reverted = true;
    resent += move_packets(state, now, *old, own_log(state, own, now), first);
    state.set_head_time(*old, old->head_at);
  }
  ShardState& shard = state.shard;
  shard.report.trace(now, TraceKind::run_reverted, {.endpoint = witness, .number = resent},
                     shard.counters);
  return Instant::max();
}

// No comparison includes an expired log, also after a restart from its saved place.
void end_cell_logs(LogState& state, Instant now) {
  OwnLog& own = state.own.front();
  own.event_written = 0;  // a waiting event starts again
  if (close_own_log(state, own) != nullptr)
    own.id.run = static_cast<std::uint32_t>(state.rng.next()) & ~LogId::fleet_bit;
  for (std::uint32_t index = 0; index < state.logs.size(); ++index) {
    SenderLog& log = state.logs.at(index);
    if (log.id.is_fleet()) continue;
    end_relay(state, log);
    state.discard_before(log, log.head.packet);
    state.set_head_time(log, now - HeadComparison::lifetime);
    remove_from_checksum(state, log);
    log.skipped = true;
    state.mark_ready(log);
  }
}

}  // namespace starling
