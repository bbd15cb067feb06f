#include "core/events/deliver.h"

#include "core/events/cells.h"
#include "core/events/heads.h"
#include "core/events/runs.h"
#include "core/state/cookie.h"

namespace starling {

namespace {

using std::chrono::milliseconds;

// Packets per log and poll, so that one log does not keep the others from the ring.
constexpr std::uint64_t delivered_packets_max = 128;
constexpr Duration quiet_after_gap = std::chrono::seconds(30);
constexpr Duration new_run_delay = milliseconds(50);
// How long a resumed member waits for its first peer. A run that appears later becomes a gap.
constexpr Duration first_peer_wait_max = std::chrono::seconds(10);
constexpr int comparison_peer_draws = 16;
// Each level of the tree may need one comparison.
constexpr std::uint8_t run_comparisons_max = 16;
constexpr Duration late_notice_interval = milliseconds(100);
// A count instead of a timeout, because a paused member cannot receive the sender's new epoch.
constexpr std::uint8_t late_notices_max = 50;
// Nothing wakes the shard when the application drains the ring, or when an earlier run completes.
constexpr Duration delivery_recheck_min = milliseconds(1), delivery_recheck_max = milliseconds(20);

std::string_view sender_name(const LogState& state, const SenderLog& log) {
  if (log.id.sender == state.own_id.sender) return state.shard.options.name;
  const std::optional<Slot> slot = state.shard.members.find(NameHash{log.id.sender});
  return slot ? state.shard.members.name(*slot) : std::string_view();
}

bool write_skipped(LogState& state, Instant now, const SenderLog& log, const LogPosition& position,
                   Instant appended_at, std::uint64_t missed, bool old = false) {
  const bool of_peer = state.in_fleet() && log.id.sender != state.own_id.sender;
  const log_records::Skipped record{.log = log.id,
                                    .events = missed,
                                    .name = sender_name(state, log),
                                    .place = {.log = log.id,
                                              .epoch = log.epoch,
                                              .position = position,
                                              .appended_at = appended_at,
                                              .old = old,
                                              .origin = log.origin.at},
                                    .forked = log.fork.conflict || missed > position.event,
                                    .at = of_peer ? log.origin.at : Endpoint{}};
  const bool written = LogRecords::send(state.ring, now, record);
  state.ring_written |= written;
  if (written) state.shard.counters.log_events_missed += missed;
  return written;
}

// Reports the events before `position` as missing. Returns false if the ring is full.
bool write_gap(LogState& state, Instant now, SenderLog& log, const LogPosition& position) {
  const std::uint64_t missed = position.event - std::min(position.event, log.events_accounted) +
                               overwritten_events(state, log);
  if (!write_skipped(state, now, log, position, log.head_at, missed,
                     !log.has_start() && missed == 0))
    return false;
  log.events_accounted = position.event;
  if (log.fork.conflict) log.fork.ahead_at = Instant::max();
  log.skipped = false;
  log.reporting.quiet_until = now + quiet_after_gap;
  return true;
}

bool write_packet(LogState& state, Instant now, SenderLog& log, const StoredPacket& stored) {
  if (stored.position.packet == 0 && stored.previous_nonce != 0) {
    const std::uint64_t missed = shadowed_events(state, log, stored);
    if (!write_skipped(state, now, log, stored.end(), stored.appended_at, missed)) return false;
    return log.fork.resent = true;
  }
  if (was_delivered_before(state, log, stored)) {
    log.skipped = true;
    state.mark_ready(log);
    return true;
  }
  log.skipped |= log.resumed && log.events_accounted < stored.position.event;
  if (log.skipped && !write_gap(state, now, log, stored.position)) return false;
  const std::uint16_t offset = std::clamp(log.offset, stored.first_start, stored.size);
  const std::uint16_t taken = std::min(log.taken, stored.starts);
  const log_records::Packet record{
      .log = log.id,
      .starts = static_cast<std::uint16_t>(stored.starts - taken),
      .first_start = offset,
      .bytes = stored.bytes(),
      .place = {log.id, log.epoch, stored.position, offset, taken, stored.appended_at,
                stored.previous_nonce, false, log.origin.at},
      .past = stored.appended_at < state.shard.created,
      .nonce = stored.nonce};
  if (!LogRecords::send(state.ring, now, record)) return false;
  state.ring_written = true;
  state.shard.counters.log_events_delivered += record.starts;
  log.offset = log.taken = 0;
  log.events_accounted = stored.end().event;
  log.written_end = stored.end().packet;
  log.fork.ahead_at = log.head_at;
  // An age omits the time in transit, so a delayed packet can appear younger than the head.
  if (log.started_at == Instant::min()) log.started_at = std::min(stored.appended_at, log.head_at);
  return true;
}

struct RunOrder {
  const SenderLog* superseded_by = nullptr;  // the started run with the highest epoch, if late
  bool has_earlier = false, earlier_pending = false;
  bool lacks_previous = false;  // the run that a packet has announced
};

RunOrder order_among_runs(LogState& state, const SenderLog& log) {
  RunOrder order{.lacks_previous = log.ordering.previous_run != 0};
  const StoredPacket* const last = log.started ? nullptr : state.packet(log, log.received_end - 1);
  state.logs.for_each_run(log.id, [&](const SenderLog& other) {
    if (&other == &log) return;
    order.lacks_previous &= run_tag(other.id) != log.ordering.previous_run;
    // A run that had not heard of this one may have too low an epoch. The ages then show the order.
    const bool appended_earlier = last != nullptr && last->appended_at < other.started_at;
    if (other.epoch < log.epoch && !appended_earlier) {
      order.has_earlier = true;
      order.earlier_pending |= !log.started && other.ordering.notices == 0 &&
                               (other.skipped || other.delivered < other.head.packet);
    } else if (other.started &&
               (order.superseded_by == nullptr || other.epoch > order.superseded_by->epoch)) {
      order.superseded_by = &other;
    }
  });
  return order;
}

// Returns a random peer, if possible another one than the sender.
std::optional<Comparison::Peer> witness_of(LogState& state, const SenderLog& log) {
  const std::optional<Endpoint> sender = state.sender_endpoint(log);
  for (int draws = 0; draws < comparison_peer_draws; ++draws) {
    const std::optional<Endpoint> remote =
        log.id.is_fleet() && !sender ? random_remote_peer(state) : std::nullopt;
    const std::optional<Endpoint> peer = remote ? remote : state.random_peer();
    if (peer && (peer != sender || draws + 1 == comparison_peer_draws))
      return Comparison::Peer{.at = *peer, .fleet = remote.has_value()};
  }
  return std::nullopt;
}

// This member may have missed an earlier run, or its end, so it compares heads before it starts the
// new one. The source may be the only peer across a healed partition, but if it is the restarted
// sender, it may not know that end. Comparisons repeat until the announced run has appeared.
bool waits_for_comparison(LogState& state, Instant now, SenderLog& log, const RunOrder& order) {
  LogOrdering& ordering = log.ordering;
  if (ordering.comparisons > 0 && now < ordering.compared_until) return true;
  if (!order.has_earlier && !order.lacks_previous) return false;
  // A full table may have evicted that run, and would refuse its head.
  const bool repeats = order.lacks_previous && !state.logs.full();
  if (ordering.comparisons >= (repeats ? run_comparisons_max : 1)) return false;
  ++ordering.comparisons;
  ordering.compared_until = now;
  const auto compare = [&](const Endpoint& peer, bool fleet) {
    state.comparison.probe(now, peer, fleet);
    const Duration round_trip = std::max(state.round_trip(peer, {}), state.typical_round_trip[0]);
    ordering.compared_until =
        std::max(ordering.compared_until, now + new_run_delay + 2 * round_trip);
  };
  if (const Endpoint& source = log.repair.source; ordering.previous_run != 0 && source.port != 0)
    compare(source, log.id.is_fleet() && !state.peer(source).in_cell);
  if (const auto witness = ordering.comparisons == 1 ? witness_of(state, log) : std::nullopt)
    compare(witness->at, witness->fleet);
  return now < ordering.compared_until;
}

// A member that resumes has yet to learn of the runs of its downtime.
bool waits_for_survey(const LogState& state, Instant now, const SenderLog& log) {
  if (!state.shard.options.events.joined_at || state.surveyed) return false;
  return has_peers(state, log.id) ||
         (!log.skipped && now < state.shard.created + first_peer_wait_max);
}

Instant handle_late_log(LogState& state, Instant now, SenderLog& log, const SenderLog& newer) {
  LogOrdering& ordering = log.ordering;
  if (now < ordering.next_notice) return ordering.next_notice;
  if (ordering.notices == late_notices_max) {
    state.discard_before(log, log.head.packet);
    return write_gap(state, now, log, log.head) ? Instant::max() : now + delivery_recheck_max;
  }
  const std::optional<Endpoint> sender = sender_or_origin(state, log);
  if (sender && state.draw_sample(ordering.notices))
    state.send(*sender, LogNotice{head_of(newer, now), cookie_for(state.shard, sender->address)});
  ++ordering.notices;
  return ordering.next_notice = now + late_notice_interval;
}

}  // namespace

Instant deliver_log(LogState& state, Instant now, SenderLog& log) {
  // A later run that knows this place needs no clock to skip the same packets.
  if (!log.has_start() && !log.skipped && log.old_reported < log.mark.packet) {
    const std::uint64_t unseen = log.mark.event - std::min(log.mark.event, log.events_accounted);
    if (!write_skipped(state, now, log, log.mark, log.mark_at, unseen, true))
      return now + delivery_recheck_max;
    log.events_accounted += unseen;
    log.old_reported = log.mark.packet;
  }
  const bool ends_in_gap = log.skipped && log.delivered == log.head.packet;
  if (log.delivered == log.complete && !ends_in_gap) return Instant::max();
  const bool own = state.writer(log.id) != nullptr;
  if (log.ordering.checked_version != state.runs_version && !(own && log.started) &&
      log.id.sender != events::Gap::any_sender) {
    const RunOrder order = order_among_runs(state, log);
    if (order.superseded_by != nullptr && !own)
      return handle_late_log(state, now, log, *order.superseded_by);
    if (!own && !log.started && waits_for_survey(state, now, log))
      return now + delivery_recheck_max;
    if (!log.started && waits_for_comparison(state, now, log, order))
      return log.ordering.compared_until;
    if (order.earlier_pending) return now + delivery_recheck_max;
    log.ordering = {.checked_version = state.runs_version};
  }
  if (!std::exchange(log.started, true) && ++state.runs_version == 0) ++state.runs_version;

  // Pairs with the store in Engine::pause_peer_logs().
  const bool paused = log.id.sender != state.own_id.sender &&
                      state.shared().peers_paused.load(std::memory_order_relaxed);
  bool written = !paused && (!ends_in_gap || write_gap(state, now, log, log.head));
  const std::uint64_t first = log.delivered;
  while (written && log.delivered < log.complete) {
    if (log.delivered - first == delivered_packets_max) return now;
    const StoredPacket* const stored = state.packet(log, log.delivered);
    CHECK(stored != nullptr);  // the number is between `oldest` and `complete`
    written = write_packet(state, now, log, *stored);
    log.delivered += written;
  }
  if (written || log.delivered > first) log.blocked_since = Instant::max();
  if (written) return Instant::max();
  log.blocked_since = std::min(log.blocked_since, now);
  return now +
         std::clamp((now - log.blocked_since) / 4, delivery_recheck_min, delivery_recheck_max);
}

void abandon_delivery(LogState& state, Instant now, SenderLog& log) {
  // The missing packets may only continue an event.
  const bool lacks =
      log.events_accounted < log.head.event || log.skipped || log.delivered < log.head.packet;
  if (lacks && !write_gap(state, now, log, log.head)) state.horizon.on_loss(now);
}

}  // namespace starling
