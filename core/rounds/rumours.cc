#include "core/rounds/rumours.h"

#include <algorithm>

#include "core/exchange/event_ids.h"
#include "core/node/broadcast.h"
#include "core/node/cookie.h"
#include "core/node/route.h"
#include "core/node/send.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

std::uint32_t kin(const Node& node) {
  return node.alone() ? node.live_kin : node.view->live_kin();
}
std::uint32_t others(const Node& node) {
  return node.alone() ? node.live_others : node.view->live_others();
}

Duration round_interval(const Node& node) {
  return std::max<Duration>(node.options.swim.gossip_interval / 2, std::chrono::milliseconds(1));
}

struct GossipPart {
  StopRule rule;
  std::uint8_t hops = 0;
};
GossipPart read_gossip_part(Bytes parts) {
  const Bytes part = find_event_part(parts, EventPart::gossip);
  if (part.size() != gossip_part_bytes) return {};
  const auto number = [&](std::size_t at) { return std::to_integer<std::uint8_t>(part[at]); };
  return {clamped({.kind = StopKind{number(0)}, .limit = number(1), .fanout = number(2)}),
          number(3)};
}

// ---- whom -------------------------------------------------------------------------------------

bool place_among(const Node& node, std::span<const Slot> slots, const Endpoint& place) {
  return std::ranges::any_of(slots,
                             [&](Slot slot) { return node.members.endpoint(slot) == place; });
}

// Living members of our kind, distinct addresses first.
std::uint32_t draw_kin(Node& node, std::span<Slot> chosen) {
  if (node.live_kin == 0) return 0;
  std::array<Slot, stop_fanout_max> drawn;
  const auto stranger = [&](Slot slot) {
    return node.is_self(slot) || !is_exposed(node.members.state(slot)) ||
           !speaks_rumours(node.members.versions(slot));
  };
  std::size_t found = node.peers.sample(node.rng, std::span(drawn).first(chosen.size()), stranger);
  std::uint32_t count = 0;
  for (const Slot slot : std::span(drawn).first(found)) {
    if (place_among(node, chosen.first(count), node.members.endpoint(slot))) continue;
    chosen[count++] = slot;
  }
  if (count == found) return count;
  // Some share an address: others are drawn for them, once.
  const std::span<const Slot> before = chosen.first(count);
  found =
      node.peers.sample(node.rng, std::span(drawn).first(chosen.size() - count), [&](Slot slot) {
        return stranger(slot) || place_among(node, before, node.members.endpoint(slot));
      });
  for (const Slot slot : std::span(drawn).first(found)) {
    if (place_among(node, chosen.first(count), node.members.endpoint(slot))) continue;
    chosen[count++] = slot;
  }
  return count;
}

// ---- one packet -------------------------------------------------------------------------------

// Sends the body, in node.packet_scratch, with the cookies that are for this member.
void send_body(Node& node, Slot to, std::size_t bytes) {
  // Another may live in the row since it was drawn.
  if (!node.members.occupied(to) || !speaks_rumours(node.members.versions(to))) return;
  const Endpoint at = node.members.endpoint(to);
  const MutableBytes body = node.packet_scratch.first(bytes);
  give_cookies(node, body, at.address);
  // Ids cannot be compressed, and a garbled one costs a question: no checksum beside UDP's.
  if (body.front() == std::byte{rumour_message_type}) return send_uncompressed(node, at, body);
  send_datagram(node, at, body, node.members.versions(to).protocol_max >= 5);
}

// ---- the front lane's rounds ------------------------------------------------------------------

// One target of the round under way: which lane owns it, and its number there.
struct Target {
  ShardId lane;
  std::uint32_t index;
};
Target target_of(const Talking& talking, std::uint32_t number) {
  std::size_t lane = 0;
  while (number >= talking.share[lane]) number -= talking.share[lane++];
  return {ShardId{static_cast<std::uint8_t>(lane)}, number};
}

// What one target is told, in as few packets as hold it.
class Telling {
 public:
  Telling(Node& node, Target target)
      : node_(node), target_(target), builder_(node.packet_scratch) {}

  void id(EventId id) {
    const std::size_t bytes = rumour_header_bytes + (ids_count_ + 1) * event_id_bytes;
    if (ids_count_ == ids_.size() || bytes > packet_room(node_)) finish_ids();
    ids_[ids_count_++] = node_.events.shortest(id);
    ++node_.counters.event_ids_out;
  }
  void sum() {
    std::array<std::byte, 16> room;
    Writer out(room);
    encode(SyncCookie{}, RumourSum{.sum = node_.events.digest()}, out);
    add(out.written());
  }
  // The event itself while the packet has room for it; of many its id, for which others ask.
  void event(const EventBuffer::Held& event) {
    const Bytes message = event_message(node_, event);
    if (!fits(message.size())) return id(event.id);
    ++node_.counters.user_events_out;
    ++node_.counters.serf_messages_out;
    node_.counters.serf_message_bytes_out += message.size() - 1;
    add(message);
  }
  void finish() {
    finish_ids();
    send();
  }

 private:
  void finish_ids() {
    if (ids_count_ == 0) return;
    EventIds::Room ids_room;
    const EventIds ids{std::span(ids_).first(std::exchange(ids_count_, 0)), ids_room};
    std::array<std::byte, rumour_header_bytes + sizeof ids_room> room;
    Writer out(room);
    encode(SyncCookie{}, RumourKnown{ids}, out);
    add(out.written());
  }
  bool fits(std::size_t bytes) const {
    if (builder_.parts() == 0) return true;
    return builder_.parts() < compound_parts_max &&
           builder_.size() + bytes + 2 * compound_part_overhead_bytes <= packet_room(node_);
  }
  void add(Bytes message) {
    if (!fits(message.size())) send();
    builder_.add(message);
  }
  void send() {
    if (builder_.parts() == 0) return;
    const Bytes body = builder_.finish();
    const Talking& talking = node_.talking;
    if (target_.lane == node_.id) {
      send_body(node_, talking.chosen[target_.index], body.size());
    } else {
      post(node_, target_.lane,
           mails::Rumour{.round = talking.round,
                         .member = static_cast<std::uint8_t>(target_.index),
                         .members = talking.share[static_cast<std::size_t>(target_.lane)],
                         .body = body});
    }
    builder_ = CompoundBuilder(node_.packet_scratch);
  }

  Node& node_;
  Target target_;
  CompoundBuilder builder_;
  std::array<EventId, rumour_ids_max> ids_;
  std::size_t ids_count_ = 0;
};

// What the last round has led to, as far as the rule wants to know.
void settle(const Talking& talking, EventStory& story) {
  Course& course = story.course;
  if (course.rounds == 0) return;
  if (story.rule.kind == StopKind::digest) {
    // An answer that was lost counts neither way.
    if (talking.sums_different > 0) {
      course.idle = 0;
    } else if (talking.sums_equal >= talking.sums_sent) {
      count_up(course.idle);
    }
  } else if (story.asked) {
    course.idle = 0;
  } else {
    count_up(course.idle);
  }
  story.asked = false;
}

void begin_round(Node& node) {
  Talking& talking = node.talking;
  const std::uint32_t members = kin(node) + 1;
  std::uint32_t left = 0;
  talking.sayings_count = 0;
  talking.told = talking.peers = 0;
  std::uint32_t sums_peers = 0;
  for (const EventId id : talking.events.first(talking.events_count)) {
    const auto event = node.events.find(id);
    if (!event) continue;
    EventStory& story = *event->story;
    // More arrives than this lane gets through: others say it meanwhile, but for what we have sent.
    if (node.overrun() && story.course.hop != 0) {
      talking.events[left++] = id;
      continue;
    }
    settle(talking, story);
    const Step step =
        next_step(story.rule, story.course, members, static_cast<std::uint32_t>(node.rng.next()));
    if (step.over) continue;
    talking.events[left++] = id;
    count_up(story.course.rounds);
    count_up(story.course.sent, step.peers);
    if (step.say == Say::nothing) continue;
    if (step.say == Say::checksum) sums_peers = std::max<std::uint32_t>(sums_peers, step.peers);
    talking.sayings[talking.sayings_count++] = {id, step.say, step.peers};
    talking.peers = std::max<std::uint32_t>(talking.peers, step.peers);
  }
  talking.events_count = left;
  talking.sums_equal = talking.sums_different = 0;
  if (talking.peers == 0) return;

  ++talking.round;
  talking.share = {};
  const auto own = static_cast<std::size_t>(node.id);
  if (node.alone()) {
    talking.share[own] = static_cast<std::uint8_t>(talking.peers);
  } else {
    talking.share = node.view->deal(&LaneView::live_kin, node.rng, talking.peers);
  }
  talking.share[own] = static_cast<std::uint8_t>(
      draw_kin(node, std::span(talking.chosen).first(talking.share[own])));
  talking.peers = 0;
  for (const std::uint8_t share : talking.share) talking.peers += share;
  talking.first = talking.peers == 0 ? 0 : node.rng.below(talking.peers);
  talking.sums_sent = std::min(talking.peers, sums_peers);
}

void tell(Node& node, std::uint32_t number) {
  const Talking& talking = node.talking;
  // Some rules tell fewer than others: not always the members of the same lane.
  Telling telling(node, target_of(talking, (number + talking.first) % talking.peers));
  bool summed = false;
  for (const Saying& saying : talking.sayings.first(talking.sayings_count)) {
    if (number >= saying.peers) continue;
    if (saying.say == Say::id) telling.id(saying.id);
    if (saying.say == Say::checksum && !std::exchange(summed, true)) telling.sum();
    if (saying.say != Say::event) continue;
    if (const auto event = node.events.find(saying.id)) telling.event(*event);
  }
  telling.finish();
}

}  // namespace

Bytes gossip_part(StopRule rule, GossipPartRoom& room) {
  rule = clamped(rule);
  if (rule == StopRule{}) return {};
  const std::array<std::byte, gossip_part_bytes> content{
      std::byte{static_cast<std::uint8_t>(rule.kind)}, std::byte{rule.limit},
      std::byte{rule.fanout}, std::byte{1}};
  Writer out(room);
  put_event_part(EventPart::gossip, content, out);
  return out.written();
}

void spread_event(Node& node, Instant now, const UserEvent& event, Bytes message, bool ours) {
  const auto held =
      node.events.find(EventBuffer::id_of(event.time, {event.name, event.payload}, event.parts));
  if (!held || !node.sync) return broadcast_event(node, message, Readers::everybody);
  const GossipPart part = read_gossip_part(event.parts);
  held->story->rule = part.rule;
  held->story->course.hop = ours ? std::uint8_t{0} : std::max<std::uint8_t>(part.hops, 1);
  if (part.rule.kind == StopKind::count) {
    return broadcast_event(node, message, Readers::everybody);
  }
  // Alone, it waits for whoever comes.
  if (others(node) == 0 || others(node) > kin(node))
    broadcast_event(node, message, Readers::strangers);
  if (!fits_datagram(node, *held)) return;

  Talking& talking = node.talking;
  if (talking.events_count == talking.events.size()) {
    // Whoever misses the one talked about longest hears of it by the probes.
    std::ranges::copy(talking.events.subspan(1), talking.events.begin());
    --talking.events_count;
    ++node.counters.rumours_cut;
  }
  talking.events[talking.events_count++] = held->id;
  // A timer would fire with the next tick; at each hop that is up to a millisecond.
  if (talking.next_round <= now) {
    talking.at_once = true;
    return;
  }
  const TimerId due = timer(FixedTimer::rumours);
  if (!node.wheel.armed(due)) node.wheel.arm(due, talking.next_round);
}

void rumours_turn(Node& node, Instant now) {
  if (std::exchange(node.talking.at_once, false)) rumours_due(node, now);
}

void rumours_due(Node& node, Instant now) {
  Talking& talking = node.talking;
  const TimerId due = timer(FixedTimer::rumours);
  if (talking.told == talking.peers) {
    talking.next_round = now + round_interval(node);
    begin_round(node);
  }
  const std::uint64_t bytes_before = node.counters.bytes_out;
  while (talking.told < talking.peers && node.out.packets_left() > 0) tell(node, talking.told++);
  spend_on_gossip(node, node.counters.bytes_out - bytes_before);
  if (talking.told < talking.peers) {
    node.wheel.arm(due, now);
  } else if (talking.events_count > 0) {
    node.wheel.arm(due, std::max(now, talking.next_round));
  }
}

void pass_rumour_on(Node& node, ShardId from, const mails::Rumour& mail) {
  RumourRound& round = node.rumour_round;
  if (round.lane != from || round.number != mail.round) {
    round = {.lane = from, .number = mail.round};
    const std::size_t members = std::min<std::size_t>(mail.members, round.chosen.size());
    round.count = draw_kin(node, std::span(round.chosen).first(members));
  }
  if (mail.member >= round.count || mail.body.size() > node.packet_scratch.size()) return;
  std::ranges::copy(mail.body, node.packet_scratch.begin());
  send_body(node, round.chosen[mail.member], mail.body.size());
}

}  // namespace starling
