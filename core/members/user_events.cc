#include "core/members/user_events.h"

#include "core/members/event_order.h"
#include "core/node/broadcast.h"

namespace starling {

namespace {

constexpr Duration ordered_expected_for = std::chrono::hours(1);
// One finds out that a member has the event, and one in ten may be lost.
constexpr int probes_for_stamp = 10;

// An event has come that left out the times from `clock`, the clock before it came, up to its own.
void note_event_gap(Node& node, Instant now, LamportTime clock) {
  if (node.options.swim.push_pull_interval <= Duration::zero()) return;
  if (node.wheel.armed(timer(FixedTimer::event_repair))) return;
  node.event_repair.to = clock;
  look_for_gaps(node, now);
}

// What a push/pull brings has lost its stamp. While ordered events are about, members of our kind
// are asked for it, which takes as long as a probe finds out that they have it.
bool is_uncertain(Node& node, Instant now, const UserEvent& event, EventSource source) {
  if (!find_event_part(event.parts, EventPart::stamp).empty()) {
    node.ordered.expected_until = now + ordered_expected_for;
  }
  const Duration probe = node.options.swim.probe_interval;
  if (source != EventSource::push_pull || now >= node.ordered.expected_until) return false;
  if (probe <= Duration::zero() || !gossips_by_ids(node)) return false;
  // Anew with each: the last of them has to have its time, too. But who always brings more must not
  // keep the others waiting.
  const Duration time = probes_for_stamp * probe;
  const TimerId due = timer(FixedTimer::uncertain_events);
  if (!node.wheel.armed(due)) node.ordered.uncertain_since = now;
  node.wheel.arm(due, std::min(now + time, node.ordered.uncertain_since + 3 * time));
  return true;
}

}  // namespace

bool apply_user_event(Node& node, Instant now, const UserEvent& event, EventSource source) {
  const LamportTime clock = node.events.time();
  if (node.events.believes(event.time)) {
    tell_events_before(node, now, event.time,
                       event.name.size() + event.payload.size() + event.parts.size());
  }
  const EventId id = EventBuffer::id_of(event.time, {event.name, event.payload}, event.parts);
  const auto way =
      node.wanted_events.size() > 0 ? node.wanted_events.forget(id) : std::optional<EventSource>();
  if (way && source == EventSource::gossip) source = *way;
  const EventBuffer::Origin origin{.coalesce = event.coalesce,
                                   .parts = event.parts,
                                   .uncertain = is_uncertain(node, now, event, source)};
  switch (node.events.accept(event.time, event.name, event.payload, origin)) {
    case EventBuffer::Verdict::fresh:
      break;
    case EventBuffer::Verdict::duplicate:
      ++node.counters.user_events_duplicate;
      return false;
    case EventBuffer::Verdict::before_minimum:  // sent before we joined: not worth a warning
      ++node.counters.user_events_old;
      return false;
    case EventBuffer::Verdict::too_old:
    case EventBuffer::Verdict::no_space:
    case EventBuffer::Verdict::not_believed:
      ++node.counters.user_events_old;
      node.report.trace(now, TraceKind::event_dropped,
                        {.name = event.name, .number = to_number(event.time)}, node.counters);
      return false;
  }
  ++node.counters.user_events;
  if (source == EventSource::repaired) ++node.counters.user_events_repaired;
  if (const auto held = node.events.find(id)) {
    held->story->came = now;
    held->story->source = source;
  }
  if (event.time > clock) note_event_gap(node, now, clock);
  return true;  // the owner is told at the end of the turn, see event_order.h
}

bool gossips_by_ids(const Node& node) {
  return node.sync && (node.alone() ? node.live_kin : node.view->live_kin()) > 0;
}

Duration gossip_time(const Node& node) {
  return node.options.swim.gossip_interval * 2 * serf_transmits(node);
}

void look_for_gaps(Node& node, Instant now) {
  EventRepair& repair = node.event_repair;
  repair.from = repair.to;
  repair.to = node.events.time();
  repair.tries = 0;
  if (!node.events.misses(repair.from, repair.to)) return;
  const Duration wait =
      gossips_by_ids(node) ? node.options.swim.gossip_interval : gossip_time(node);
  node.wheel.arm(timer(FixedTimer::event_repair), now + wait);
}

}  // namespace starling
