#include "core/event_gossip/user_events.h"

#include "core/event_gossip/lamport_order.h"
#include "core/state/broadcast.h"

namespace starling {

namespace {

// Probe intervals that an event from a push/pull waits for its parts. One probe is enough to find a
// peer that has them. Ten allow for packet loss.
constexpr int probes_for_parts = 10;

// Call when an event skips Lamport times. `clock` is the event clock before that event arrived.
void record_event_gap(EventGossipState& event_gossip, Instant now, LamportTime clock) {
  if (event_gossip.shard.options.swim.push_pull_interval <= Duration::zero()) return;
  if (event_gossip.shard.wheel.armed(event_gossip.timer(EventGossipTimer::event_repair))) return;
  event_gossip.repair.to = clock;
  check_event_gaps(event_gossip, now);
}

// Whether an event must wait for its parts. A push/pull may strip the position of a Serf copy in
// its log. While logs may be in use, an event from a push/pull is therefore provisional, and is
// requested again from starling peers. That takes time, because a probe must first find a peer that
// has it. No log delivers the events from before the join.
bool is_provisional(EventGossipState& event_gossip, Instant now, const UserEvent& event) {
  ShardState& shard = event_gossip.shard;
  const Duration probe = shard.options.swim.probe_interval;
  const bool stripped = !find_event_part(event.parts, EventPart::stripped).empty();
  const bool maybe_in_log = shard.log_peers() > 0 && event.time >= event_gossip.joined_at;
  if (!stripped || !maybe_in_log) return false;
  if (probe <= Duration::zero() || !gossips_by_ids(shard)) return false;
  // Each event extends the timer, so that the last one gets the full wait. The total is capped, so
  // that a steady stream of events cannot delay the earlier ones indefinitely.
  const Duration time = probes_for_parts * probe;
  const TimerId due = event_gossip.timer(EventGossipTimer::provisional_events);
  if (!shard.wheel.armed(due)) event_gossip.provisional_since = now;
  shard.wheel.arm(due, std::min(now + time, event_gossip.provisional_since + 3 * time));
  return true;
}

// No log delivers a Serf copy from before this node's first join. Such copies arrive in any
// order and with holes, so only a node that wants a replay delivers them. One that resumes has had
// its replay.
bool is_replayed(const EventGossipState& event_gossip, Instant now, const UserEvent& copy) {
  const ShardState& shard = event_gossip.shard;
  if (!event_gossip.replay_requested || shard.options.events.joined_at) return false;
  const auto position = read_message<LogHead>(find_event_part(copy.parts, EventPart::log));
  // Pairs with the store in SenderLogs::on_join().
  const Instant joined{Duration(shard.view->logs.joined_at.load(std::memory_order_relaxed))};
  return position && now - std::chrono::milliseconds(position->age_ms) < joined;
}

// `silent`: the event is a Serf copy that its log delivers.
struct Arrival {
  EventSource source{};
  bool silent = false;
  bool from_log = false;
  std::uint8_t hops = 0;
};

bool accept_user_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                       Arrival arrival) {
  ShardState& shard = event_gossip.shard;
  EventSource source = arrival.source;
  const LamportTime clock = shard.events.time();
  if (shard.events.is_plausible(event.time)) {
    deliver_before_eviction(event_gossip, now, event.time,
                            event.name.size() + event.payload.size() + event.parts.size());
  }
  const EventId id = EventBuffer::id_of(event.time, {event.name, event.payload});
  const bool requested = event_gossip.wants.size() > 0 && event_gossip.wants.forget(id);
  if (requested && source == EventSource::gossip) source = EventSource::requested;
  const EventBuffer::Origin origin{
      .coalesce = event.coalesce,
      .parts = event.parts,
      .provisional = !arrival.silent && is_provisional(event_gossip, now, event),
      .silent = arrival.silent};
  switch (shard.events.accept(event.time, event.name, event.payload, origin)) {
    case EventBuffer::Verdict::fresh:
      break;
    case EventBuffer::Verdict::duplicate:
      ++shard.counters.user_events_duplicate;
      return false;
    case EventBuffer::Verdict::before_minimum:  // sent before this node joined; needs no warning
      ++shard.counters.user_events_old;
      return false;
    case EventBuffer::Verdict::too_old:
    case EventBuffer::Verdict::no_space:
    case EventBuffer::Verdict::implausible:
      ++shard.counters.user_events_old;
      shard.report.trace(now, TraceKind::event_dropped,
                         {.name = event.name, .number = to_number(event.time)}, shard.counters);
      return false;
  }
  ++shard.counters.user_events;
  if (source == EventSource::repaired) ++shard.counters.user_events_repaired;
  if (const auto held = shard.events.find(id)) {
    held->delivery->received_at = now;
    held->delivery->source = source;
    held->delivery->progress.hop = arrival.hops;
  }
  if (arrival.silent && !arrival.from_log) {
    shard.log_listener->on_serf_copy(now, find_event_part(event.parts, EventPart::log));
  }
  if (event.time > clock) record_event_gap(event_gossip, now, clock);
  return true;  // delivered at the end of the poll; see lamport_order.h
}

}  // namespace

bool apply_user_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                      EventSource source) {
  const bool is_copy = is_serf_copy(event_gossip.shard, event);
  if (source == EventSource::push_pull && !is_copy) {
    // The mark stays on the event, because a peer that requests it must also wait for its parts.
    static constexpr std::array<std::uint8_t, 3> mark{std::to_underlying(EventPart::stripped), 1,
                                                      0};
    UserEvent marked = event;
    marked.parts = std::as_bytes(std::span(mark));
    return accept_user_event(event_gossip, now, marked, {.source = source});
  }
  const bool silent = is_copy && !is_replayed(event_gossip, now, event);
  return accept_user_event(event_gossip, now, event, {.source = source, .silent = silent});
}

void receive_user_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                        Bytes message, EventSource source) {
  ShardState& shard = event_gossip.shard;
  if (!apply_user_event(event_gossip, now, event, source)) return;
  if (!is_serf_copy(shard, event)) return spread_event(event_gossip, now, event, message, false);
  // The queue updates the age in a copy's last bytes. If a forged copy ended with its payload,
  // each relay would create a new event.
  if (&event.parts.back() == &message.back()) return broadcast_serf_copy(shard, message);
  ++shard.counters.messages_dropped;
}

Bytes parts_to_send(Instant now, const EventBuffer::Event& event, EventPartsBuffer& buffer) {
  std::ranges::copy(event.parts, buffer.begin());
  const Bytes position = find_event_part(event.parts, EventPart::log);
  if (position.size() == log_head_bytes && now > event.received_at) {
    const auto offset = static_cast<std::size_t>(position.data() - event.parts.data());
    add_log_head_age(
        std::span(buffer).subspan(offset, log_head_bytes),
        static_cast<std::uint64_t>((now - event.received_at) / std::chrono::milliseconds(1)));
  }
  return Bytes(buffer).first(event.parts.size());
}

bool store_log_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                     EventSource source, std::uint8_t hops) {
  return accept_user_event(event_gossip, now, event,
                           {.source = source, .silent = true, .from_log = true, .hops = hops});
}

bool is_serf_copy(const ShardState& shard, const UserEvent& event) {
  return shard.log_listener != nullptr &&
         find_event_part(event.parts, EventPart::log).size() == log_head_bytes;
}

bool gossips_by_ids(const ShardState& shard) {
  return shard.digests &&
         (shard.alone() ? shard.live_starling_peers : shard.view->live_starling_peers()) > 0;
}

Duration gossip_time(const ShardState& shard) {
  return shard.options.swim.gossip_interval * 2 * serf_transmits(shard);
}

void check_event_gaps(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  EventRepair& repair = event_gossip.repair;
  repair.from = repair.to;
  repair.to = shard.events.time();
  repair.tries = 0;
  if (!shard.events.misses(repair.from, repair.to)) return;
  const Duration wait =
      gossips_by_ids(shard) ? shard.options.swim.gossip_interval : gossip_time(shard);
  shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_repair), now + wait);
}

}  // namespace starling
