#include "core/event_gossip/rounds.h"

#include <algorithm>

#include "core/event_gossip/event_fetch.h"
#include "core/event_gossip/user_events.h"
#include "core/state/broadcast.h"
#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/state/starling_peers.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

std::uint32_t starling_peers(const ShardState& shard) {
  return shard.alone() ? shard.live_starling_peers : shard.view->live_starling_peers();
}
std::uint32_t live_peer_count(const ShardState& shard) {
  return shard.alone() ? shard.live_others : shard.view->live_others();
}

Duration round_interval(const ShardState& shard) {
  return std::max<Duration>(shard.options.swim.gossip_interval / 2, std::chrono::milliseconds(1));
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

// ---- Target selection ----

bool contains_endpoint(const ShardState& shard, std::span<const Slot> slots,
                       const Endpoint& endpoint) {
  return std::ranges::any_of(slots,
                             [&](Slot slot) { return shard.members.endpoint(slot) == endpoint; });
}

// Picks random live starling peers with distinct addresses. Returns the number picked.
std::uint32_t sample_starling_peers(ShardState& shard, std::span<Slot> chosen) {
  if (shard.live_starling_peers == 0) return 0;
  std::array<Slot, stop_fanout_max> sampled;
  const auto ineligible = [&](Slot slot) {
    return shard.is_self(slot) || !is_exposed(shard.members.state(slot)) ||
           !speaks_extensions(shard.members.versions(slot));
  };
  const StarlingPeers peers(shard);
  std::size_t found = peers.sample(std::span(sampled).first(chosen.size()), ineligible);
  std::uint32_t count = 0;
  for (const Slot slot : std::span(sampled).first(found)) {
    if (contains_endpoint(shard, chosen.first(count), shard.members.endpoint(slot))) continue;
    chosen[count++] = slot;
  }
  if (count == found) return count;
  // Some picks shared an address. Make one attempt to replace them.
  const std::span<const Slot> before = chosen.first(count);
  found = peers.sample(std::span(sampled).first(chosen.size() - count), [&](Slot slot) {
    return ineligible(slot) || contains_endpoint(shard, before, shard.members.endpoint(slot));
  });
  for (const Slot slot : std::span(sampled).first(found)) {
    if (contains_endpoint(shard, chosen.first(count), shard.members.endpoint(slot))) continue;
    chosen[count++] = slot;
  }
  return count;
}

// ---- Sending ----

// Sends the first `bytes` of shard.packet_scratch, after filling in the cookies for the target.
void send_body(ShardState& shard, Slot to, std::size_t bytes) {
  // The row may have been reused since the target was picked.
  if (!shard.members.occupied(to) || !speaks_extensions(shard.members.versions(to))) return;
  const Endpoint at = shard.members.endpoint(to);
  const MutableBytes body = shard.packet_scratch.first(bytes);
  write_cookies(shard, body, at.address);
  // Ids do not compress. UDP's checksum is enough, because a corrupt id only costs one IWANT.
  if (body.front() == std::byte{extension_message_type}) return send_uncompressed(shard, at, body);
  send_datagram(shard, at, body, shard.members.versions(to).protocol_max >= 5);
}

// ---- Rounds (shard 0) ----

// A target of the current round: its owner, and its index among that shard's targets.
struct Target {
  ShardId shard;
  std::uint32_t index;
};
Target target_of(const EventRounds& rounds, std::uint32_t number) {
  std::size_t shard_id = 0;
  while (number >= rounds.share[shard_id]) number -= rounds.share[shard_id++];
  return {ShardId{static_cast<std::uint8_t>(shard_id)}, number};
}

// Packs the messages for one target into as few packets as possible.
class RoundPacker {
 public:
  RoundPacker(EventGossipState& event_gossip, Target target)
      : event_gossip_(event_gossip),
        shard_(event_gossip.shard),
        target_(target),
        builder_(shard_.packet_scratch) {}

  void id(EventId id) {
    const std::size_t bytes = extension_header_bytes + 1 + (ids_count_ + 1) * event_id_bytes;
    if (ids_count_ == ids_.size() || bytes > packet_payload_bytes(shard_)) finish_ids();
    ids_[ids_count_++] = shard_.events.shortest(id);
    ++shard_.counters.event_ids_out;
  }
  void sum() {
    std::array<std::byte, Comparison::probe_bytes> buffer;
    Writer out(buffer);
    encode(SyncCookie{}, ComparisonMessage{.body = SetProbe{shard_.events.digest(), true}}, out);
    add(out.written());
  }
  // Adds the event if it fits in the current packet. Otherwise announces its id (IHAVE).
  void event(Instant now, const EventBuffer::Held& event) {
    const Bytes message = event_message(shard_, now, event);
    if (!fits(message.size())) return id(event.id);
    ++shard_.counters.user_events_out;
    ++shard_.counters.serf_messages_out;
    shard_.counters.serf_message_bytes_out += message.size() - 1;
    add(message);
  }
  void finish() {
    finish_ids();
    send();
  }

 private:
  void finish_ids() {
    if (ids_count_ == 0) return;
    EventIds::Buffer ids_buffer;
    const EventIds ids{std::span(ids_).first(std::exchange(ids_count_, 0)), ids_buffer};
    std::array<std::byte, extension_header_bytes + sizeof ids_buffer> buffer;
    Writer out(buffer);
    encode(SyncCookie{}, EventIHave{ids}, out);
    add(out.written());
  }
  bool fits(std::size_t bytes) const {
    if (builder_.parts() == 0) return true;
    return builder_.parts() < compound_parts_max &&
           builder_.size() + bytes + 2 * compound_part_overhead_bytes <=
               packet_payload_bytes(shard_);
  }
  void add(Bytes message) {
    if (!fits(message.size())) send();
    builder_.add(message);
  }
  void send() {
    if (builder_.parts() == 0) return;
    const EventRounds& rounds = event_gossip_.rounds;
    if (target_.shard == shard_.id) {
      send_body(shard_, rounds.chosen[target_.index], builder_.finish().size());
    } else {
      post(shard_, target_.shard,
           event_gossip_messages::Extension{
               .round = rounds.round,
               .member = static_cast<std::uint8_t>(target_.index),
               .members = rounds.share[static_cast<std::size_t>(target_.shard)],
               .body = builder_.finish()});
    }
    builder_ = CompoundBuilder(shard_.packet_scratch);
  }

  EventGossipState& event_gossip_;
  ShardState& shard_;
  Target target_;
  CompoundBuilder builder_;
  std::array<EventId, announced_ids_max> ids_;
  std::size_t ids_count_ = 0;
};

// Updates the event's count of consecutive idle rounds. The previous round was idle if no target
// requested the event or, under the digest rule, if all targets reported an equal checksum.
void update_idle_rounds(const EventRounds& rounds, DeliveryRecord& delivery) {
  GossipProgress& progress = delivery.progress;
  if (progress.rounds == 0) return;
  if (delivery.rule.kind == StopKind::digest) {
    // If a reply was lost, the round counts as neither idle nor useful.
    if (rounds.sums_different > 0) {
      progress.idle = 0;
    } else if (rounds.sums_equal >= rounds.sums_sent) {
      count_up(progress.idle);
    }
  } else if (delivery.requested) {
    progress.idle = 0;
  } else {
    count_up(progress.idle);
  }
  delivery.requested = false;
}

void begin_round(EventGossipState& event_gossip) {
  ShardState& shard = event_gossip.shard;
  EventRounds& rounds = event_gossip.rounds;
  const std::uint32_t members = starling_peers(shard) + 1;
  std::uint32_t left = 0;
  rounds.item_count = 0;
  rounds.peers_sent = rounds.peers = 0;
  std::uint32_t sums_peers = 0;
  for (const EventId id : rounds.events.first(rounds.events_count)) {
    const auto event = shard.events.find(id);
    if (!event) continue;
    DeliveryRecord& delivery = *event->delivery;
    // An overloaded shard sends only the events that this node originated. Peers spread the rest in
    // the meantime.
    if (shard.is_overloaded() && delivery.progress.hop != 0) {
      rounds.events[left++] = id;
      continue;
    }
    update_idle_rounds(rounds, delivery);
    const Step step = next_step(delivery.rule, delivery.progress, members,
                                static_cast<std::uint32_t>(shard.rng.next()));
    if (step.done) continue;
    rounds.events[left++] = id;
    count_up(delivery.progress.rounds);
    count_up(delivery.progress.sent, step.peers);
    if (step.action == GossipAction::nothing) continue;
    if (step.action == GossipAction::checksum)
      sums_peers = std::max<std::uint32_t>(sums_peers, step.peers);
    rounds.items[rounds.item_count++] = {id, step.action, step.peers};
    rounds.peers = std::max<std::uint32_t>(rounds.peers, step.peers);
  }
  rounds.events_count = left;
  rounds.sums_equal = rounds.sums_different = 0;
  if (rounds.peers == 0) return;

  ++rounds.round;
  rounds.share = {};
  const auto own = static_cast<std::size_t>(shard.id);
  if (shard.alone()) {
    rounds.share[own] = static_cast<std::uint8_t>(rounds.peers);
  } else {
    rounds.share = shard.view->distribute(&ShardView::live_starling_peers, shard.rng, rounds.peers);
  }
  rounds.share[own] = static_cast<std::uint8_t>(
      sample_starling_peers(shard, std::span(rounds.chosen).first(rounds.share[own])));
  rounds.peers = 0;
  for (const std::uint8_t share : rounds.share) rounds.peers += share;
  rounds.first = rounds.peers == 0 ? 0 : shard.rng.below(rounds.peers);
  rounds.sums_sent = std::min(rounds.peers, sums_peers);
}

void send_round_to(EventGossipState& event_gossip, Instant now, std::uint32_t number) {
  const EventRounds& rounds = event_gossip.rounds;
  // Some stop rules use only a round's first few targets. Targets are numbered shard by shard, so
  // the random offset keeps those few from always being on the first shard.
  RoundPacker packer(event_gossip, target_of(rounds, (number + rounds.first) % rounds.peers));
  bool checksum_sent = false;
  for (const RoundItem& item : rounds.items.first(rounds.item_count)) {
    if (number >= item.peers) continue;
    if (item.action == GossipAction::id) packer.id(item.id);
    if (item.action == GossipAction::checksum && !std::exchange(checksum_sent, true)) packer.sum();
    if (item.action != GossipAction::event) continue;
    if (const auto event = event_gossip.shard.events.find(item.id)) packer.event(now, *event);
  }
  packer.finish();
}

}  // namespace

Bytes gossip_part(StopRule rule, GossipPartBuffer& buffer) {
  rule = clamped(rule);
  if (rule == StopRule{}) return {};
  const std::array<std::byte, gossip_part_bytes> content{
      std::byte{static_cast<std::uint8_t>(rule.kind)}, std::byte{rule.limit},
      std::byte{rule.fanout}, std::byte{1}};
  Writer out(buffer);
  put_event_part(EventPart::gossip, content, out);
  return out.written();
}

void spread_event(EventGossipState& event_gossip, Instant now, const UserEvent& event,
                  Bytes message, bool is_local) {
  ShardState& shard = event_gossip.shard;
  const auto held = shard.events.find(EventBuffer::id_of(event.time, {event.name, event.payload}));
  // A provisional event is not forwarded.
  if (!held && !find_event_part(event.parts, EventPart::stripped).empty()) return;
  if (!held || !shard.digests) return broadcast_event(shard, message, Recipients::all);
  const GossipPart part = read_gossip_part(event.parts);
  held->delivery->rule = part.rule;
  held->delivery->progress.hop = is_local ? std::uint8_t{0} : std::max<std::uint8_t>(part.hops, 1);
  // Unlike a round, the queue may exceed the packet size, which an event of a Serf peer can
  // require.
  if (part.rule.kind == StopKind::count || !fits_datagram(shard, *held)) {
    return broadcast_event(shard, message, Recipients::all);
  }
  // Serf peers need the broadcast queue. A node without peers also queues the event, until one
  // joins.
  if (live_peer_count(shard) == 0 || live_peer_count(shard) > starling_peers(shard))
    broadcast_event(shard, message, Recipients::serf_peers);

  EventRounds& rounds = event_gossip.rounds;
  if (rounds.events_count == rounds.events.size()) {
    // Drop the oldest event. Peers that miss it recover it through the event checksum in probes.
    std::ranges::copy(rounds.events.subspan(1), rounds.events.begin());
    --rounds.events_count;
    ++shard.counters.event_gossip_truncated;
  }
  rounds.events[rounds.events_count++] = held->id;
  // Send in this poll. A timer would add up to a millisecond at each hop.
  if (rounds.next_round <= now) {
    rounds.immediate = true;
    return;
  }
  const TimerId due = event_gossip.timer(EventGossipTimer::event_gossip);
  if (!shard.wheel.armed(due)) shard.wheel.arm(due, rounds.next_round);
}

void event_gossip_tick(EventGossipState& event_gossip, Instant now) {
  if (std::exchange(event_gossip.rounds.immediate, false)) event_gossip_due(event_gossip, now);
}

void event_gossip_due(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  EventRounds& rounds = event_gossip.rounds;
  const TimerId due = event_gossip.timer(EventGossipTimer::event_gossip);
  if (rounds.peers_sent == rounds.peers) {
    rounds.next_round = now + round_interval(shard);
    begin_round(event_gossip);
  }
  const std::uint64_t bytes_before = shard.counters.bytes_out;
  while (rounds.peers_sent < rounds.peers && shard.out.packets_left() > 0)
    send_round_to(event_gossip, now, rounds.peers_sent++);
  spend_on_gossip(shard, shard.counters.bytes_out - bytes_before);
  if (rounds.peers_sent < rounds.peers) {
    shard.wheel.arm(due, now);
  } else if (rounds.events_count > 0) {
    shard.wheel.arm(due, std::max(now, rounds.next_round));
  }
}

void forward_extension(EventGossipState& event_gossip, ShardId from,
                       const event_gossip_messages::Extension& request) {
  ShardState& shard = event_gossip.shard;
  EventRound& round = event_gossip.forwarded_round;
  if (round.shard != from || round.number != request.round) {
    round = {.shard = from, .number = request.round};
    const std::size_t members = std::min<std::size_t>(request.members, round.chosen.size());
    round.count = sample_starling_peers(shard, std::span(round.chosen).first(members));
  }
  if (request.member >= round.count || request.body.size() > shard.packet_scratch.size()) return;
  std::ranges::copy(request.body, shard.packet_scratch.begin());
  send_body(shard, round.chosen[request.member], request.body.size());
}

void gossip_user_event(EventGossipState& event_gossip, Instant now, std::uint64_t request_id,
                       const commands::UserEvent& command) {
  ShardState& shard = event_gossip.shard;
  GossipPartBuffer gossip;
  const UserEvent event{.time = shard.events.time(),
                        .name = command.name,
                        .payload = command.content(),
                        .coalesce = command.coalesce,
                        .parts = gossip_part(command.gossip, gossip)};
  Writer out(shard.packet_scratch);
  encode(event, out);
  CHECK(out.ok());  // check_size has bounded it
  apply_user_event(event_gossip, now, event, EventSource::local);
  spread_event(event_gossip, now, event, out.written(), true);
  shard.report.done(now, request_id, CommandResult::ok);
}

}  // namespace starling
