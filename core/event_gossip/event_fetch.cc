#include "core/event_gossip/event_fetch.h"

#include <algorithm>
#include <utility>

#include "core/event_gossip/event_trace.h"
#include "core/event_gossip/lamport_order.h"
#include "core/event_gossip/user_events.h"
#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"

namespace starling {

namespace {

// Maximum ids per IWANT, which limits amplification by a forged request. Further ids go in the next
// IWANT.
constexpr std::size_t event_ids_per_request = 32;
// The response timeout is the probe timeout divided by this.
constexpr int event_timeout_divisor = 10;
// Encoding overhead of an event message: keys, numbers and type bytes.
constexpr std::size_t event_overhead_bytes = 64;

void arm(EventGossipState& event_gossip, Instant now) {
  const Instant due = event_gossip.wants.next_due();
  if (due != Instant::max())
    event_gossip.shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_wants),
                                 std::max(due, now));
}

// Returns whether this node may compare events (see set_past_known). It need not wait for a
// push/pull if push/pull is disabled. Without streams, it waits only during a join that ignores old
// events, until the peer's clocks arrive (clock_sync.h).
bool knows_past(const EventGossipState& event_gossip) {
  const SwimOptions& swim = event_gossip.shard.options.swim;
  return event_gossip.past_known || swim.push_pull_interval <= Duration::zero() ||
         (!swim.streams && !is_ignoring_old_events(event_gossip));
}

// Sends an EventIHave or EventIWant with at most announced_ids_max ids.
template <class Message>
void send_message_of_ids(ShardState& shard, const Endpoint& to, SyncCookie cookie,
                         std::span<const EventId> ids) {
  EventIds::Buffer ids_buffer;
  std::array<std::byte, extension_header_bytes + sizeof ids_buffer> buffer;
  Writer out(buffer);
  encode(cookie, Message{EventIds(ids, ids_buffer)}, out);
  send_uncompressed(shard, to, out.written());
}

void send_ids(ShardState& shard, const Endpoint& to, std::span<const EventId> ids) {
  shard.counters.event_ids_out += ids.size();
  while (!ids.empty()) {
    const std::size_t space = packet_payload_bytes(shard) - extension_header_bytes - 1;
    const std::size_t count = std::min({announced_ids_max, space / event_id_bytes, ids.size()});
    send_message_of_ids<EventIHave>(shard, to, cookie_for(shard, to.address), ids.first(count));
    ids = ids.subspan(count);
  }
}

struct ExtensionIn {
  EventGossipState& event_gossip;
  ShardState& shard;
  Instant now;
  const Endpoint& from;
  SyncCookie cookie;

  void operator()(const EventIHave& message) {
    bool lacks_any = false;
    for (std::size_t i = 0; i < message.ids.size(); ++i) {
      if (DeliveryRecord* const known = shard.events.delivery_record_of(message.ids[i])) {
        ++shard.counters.event_ids_duplicate;
        count_up(known->ids);
        count_up(known->progress.duplicates);
      } else {
        lacks_any = true;
        event_gossip.wants.add(message.ids[i], {from, cookie}, now);
      }
    }
    if (lacks_any) request_events(event_gossip, now);
  }

  void operator()(const EventIWant& message) {
    std::array<EventId, event_ids_per_request> held;
    std::size_t count = 0;
    const bool trusted = cookie == cookie_for(shard, from.address);
    PacketBatcher packets(shard, from);
    for (std::size_t i = 0; i < std::min(message.ids.size(), event_ids_per_request); ++i) {
      const auto event = shard.events.find(message.ids[i]);
      if (!event || encoded_bytes_max(*event) > fetched_bytes_max(shard)) continue;
      held[count++] = message.ids[i];
      event->delivery->requested = true;
      if (!trusted) continue;
      const Bytes text = event_message(shard, now, *event);
      if (!packets.add(text)) break;
      count_served(shard, *event, text);
    }
    if (trusted) return packets.send();
    // Wrong cookie: announce the ids again, with the cookie for the request's source address.
    send_ids(shard, from, std::span(held).first(count));
  }

  void operator()(const ComparisonMessage& message) {
    if (message.echoed_cookie == cookie_for(shard, from.address)) {
      event_gossip.rounds.sums_equal += std::holds_alternative<SetEquals>(message.body);
      event_gossip.rounds.sums_different += std::holds_alternative<SetDiffers>(message.body);
    }
    if (knows_past(event_gossip) || std::holds_alternative<SetProbe>(message.body))
      event_gossip.comparison.on_message(now, {from, cookie}, message);
  }

  void operator()(const TraceRequest& message) {
    send_trace_response(shard, now, from, cookie, message);
  }
  void operator()(const TraceResponse& message) {
    apply_trace_response(event_gossip, now, cookie, message);
  }
};

}  // namespace

std::uint32_t recent_events_sum(const ShardState& shard) {
  if (shard.id == shard_zero) return shard.events.digest();
  return shard.view->shard(shard_zero).events.load(std::memory_order_relaxed);
}

void on_peer_event_checksum(EventGossipState& event_gossip, const Endpoint& peer,
                            std::uint32_t sum) {
  ShardState& shard = event_gossip.shard;
  // Peers are probing this node, but its join has not delivered the event clock. Without streams no
  // push/pull will deliver it either, so request it.
  if (shard.id == shard_zero && !shard.options.swim.streams && !knows_past(event_gossip) &&
      may_respond(shard)) {
    return request_clocks(shard, peer);
  }
  if (sum == recent_events_sum(shard)) return;
  if (shard.id != shard_zero) {
    post(shard, shard_zero, event_gossip_messages::PeerEventChecksum{.peer = peer, .sum = sum});
    return;
  }
  // Skipping is safe, because the next ping triggers the comparison again.
  if (shard.is_overloaded() || !may_respond(shard) || !knows_past(event_gossip)) return;
  if (event_gossip.comparison.is_worthwhile(sum)) compare_events_with(event_gossip, peer);
}

void set_past_known(EventGossipState& event_gossip) {
  event_gossip.past_known = true;
  event_gossip.without_past = false;
}

void forget_past(EventGossipState& event_gossip) {
  if (!std::exchange(event_gossip.past_known, false)) return;
  event_gossip.shard.events.drop_all();
  event_gossip.shard.event_queue.prune(0);
  event_gossip.without_past = true;
  event_gossip.joined_at = event_gossip.shard.events.time();
}

void on_join_started(EventGossipState& event_gossip, bool ignore_old) {
  const bool has_joined = event_gossip.joined_at != LamportTime{};  // see forget_past()
  event_gossip.without_past = (ignore_old || has_joined) && !event_gossip.past_known;
  event_gossip.replay_requested |= !ignore_old && !has_joined;  // later joins skip nothing
}

bool is_ignoring_old_events(const EventGossipState& event_gossip) {
  return event_gossip.without_past;
}

void compare_events_with(EventGossipState& event_gossip, const Endpoint& peer) {
  if (!knows_past(event_gossip)) return;
  ++event_gossip.shard.counters.event_comparisons;
  event_gossip.comparison.probe(peer);
}

void request_events(EventGossipState& event_gossip, Instant now) {
  ShardState& shard = event_gossip.shard;
  const Instant again = now + shard.options.swim.probe_timeout / event_timeout_divisor;
  std::array<EventId, event_ids_per_request> ids;
  WantList::Announcer announcer;
  while (may_respond(shard)) {
    const std::size_t count = event_gossip.wants.take_due(now, again, announcer, ids);
    if (count == 0) break;
    shard.counters.user_events_requested += count;
    send_message_of_ids<EventIWant>(shard, announcer.at, announcer.cookie,
                                    std::span(ids).first(count));
  }
  arm(event_gossip, now);
}

Bytes event_message(ShardState& shard, Instant now, const EventBuffer::Held& event) {
  // Only the hop count and the age of a Serf copy change in transit.
  EventPartsBuffer buffer;
  const Bytes parts = parts_to_send(now, event.event, buffer);
  const Bytes gossip = find_event_part(event.parts, EventPart::gossip);
  if (gossip.size() == gossip_part_bytes) {
    const auto hops = static_cast<std::uint8_t>(std::min(event.delivery->progress.hop + 1, 255));
    buffer[static_cast<std::size_t>(gossip.data() - event.parts.data()) + gossip_part_bytes - 1] =
        std::byte{hops};
  }
  Writer out(shard.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(UserEvent{.time = event.time,
                   .name = event.event.name,
                   .payload = event.event.payload,
                   .coalesce = event.coalesce,
                   .parts = parts},
         out);
  CHECK(out.ok());  // the event arrived in a message of at least this size
  return out.written();
}

std::size_t encoded_bytes_max(const EventBuffer::Held& event) {
  return event.event.name.size() + event.event.payload.size() + event.parts.size() +
         event_overhead_bytes;
}

std::size_t fetched_bytes_max(const ShardState& shard) {
  return packet_payload_bytes(shard) + shard.options.swim.udp_excess_bytes;
}

void count_served(ShardState& shard, const EventBuffer::Held& event, Bytes message) {
  count_up(event.delivery->served);
  ++shard.counters.user_events_out;
  ++shard.counters.serf_messages_out;
  shard.counters.serf_message_bytes_out += message.size() - 1;
}

bool fits_datagram(const ShardState& shard, const EventBuffer::Held& event) {
  return encoded_bytes_max(event) <= packet_payload_bytes(shard);
}

void apply_event_clock(EventGossipState& event_gossip, Instant now, LamportTime time,
                       EventClockUse use) {
  ShardState& shard = event_gossip.shard;
  const bool accepted =
      use.enter_time ? time <= LamportClock::joined_max : shard.events.is_plausible(time);
  if (!accepted) return;
  const bool ignore_old = use.ignore_old || is_ignoring_old_events(event_gossip);
  if (!ignore_old) expect_events(event_gossip, now, time);
  if (use.enter_time) shard.events.join_clock(time);
  if (use.enter_time && event_gossip.joined_at == LamportTime{}) event_gossip.joined_at = time;
  shard.events.witness_clock(time);
  if (shard.log_listener != nullptr) shard.log_listener->on_peer_event_clock();
  if (ignore_old) shard.events.raise_minimum(time);
  set_past_known(event_gossip);
}

void apply_event_message(EventGossipState& event_gossip, Instant now, const Endpoint& from,
                         SyncCookie cookie, const EventMessage& message) {
  std::visit(ExtensionIn{event_gossip, event_gossip.shard, now, from, cookie}, message);
}

LamportTime event_clock_at_join(const EventGossipState& event_gossip) {
  return event_gossip.joined_at;
}

}  // namespace starling
