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
// Target number of entries per list. Exceeded only to include all events of one Lamport time.
constexpr std::size_t list_entries_target = 64;
// A list with fewer entries than this gets either ids or a list in response, not both. This limits
// amplification by a small forged list.
constexpr std::size_t list_entries_min_for_both = 16;
// Maximum ids announced in response to a list, per byte of that list. The response is thus at most
// eight times the list's size, except that list_entries_target ids are always allowed.
constexpr std::size_t ids_per_list_byte = 1;
// The response timeout is the probe timeout divided by this.
constexpr int event_timeout_divisor = 10;
// Lists that are resent for an unchanged pair of checksums back off once failed_list_attempts of
// them in a row got no response. The backoff skips at most 2^wait_max_log2 pings.
constexpr std::uint32_t failed_list_attempts = 4, wait_max_log2 = 6;
// Encoding overhead of an event message: keys, numbers and type bytes.
constexpr std::size_t event_overhead_bytes = 64;

std::size_t encoded_bytes_max(const EventBuffer::Held& event) {
  return event.event.name.size() + event.event.payload.size() + event.parts.size() +
         event_overhead_bytes;
}

// A response may exceed the packet size, which an event of a Serf peer can require.
bool is_fetchable(const ShardState& shard, const EventBuffer::Held& event) {
  return encoded_bytes_max(event) <=
         packet_payload_bytes(shard) + shard.options.swim.udp_excess_bytes;
}

void arm(EventGossipState& event_gossip, Instant now) {
  const Instant due = event_gossip.wants.next_due();
  if (due != Instant::max())
    event_gossip.shard.wheel.arm(event_gossip.timer(EventGossipTimer::event_wants),
                                 std::max(due, now));
}

// Returns whether this node may use id lists (see set_past_known). It need not wait for a push/pull
// if push/pull is disabled. Without streams, it waits only during a join that ignores old events,
// until the peer's clocks arrive (clock_sync.h).
bool knows_past(const EventGossipState& event_gossip) {
  const SwimOptions& swim = event_gossip.shard.options.swim;
  return event_gossip.lists.past_known || swim.push_pull_interval <= Duration::zero() ||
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
    const std::size_t space = packet_payload_bytes(shard) - extension_header_bytes;
    const std::size_t count = std::min({announced_ids_max, space / event_id_bytes, ids.size()});
    send_message_of_ids<EventIHave>(shard, to, cookie_for(shard, to.address), ids.first(count));
    ids = ids.subspan(count);
  }
}

void record_list_sent(EventGossipState& event_gossip, Instant now, const Endpoint& peer) {
  EventLists& lists = event_gossip.lists;
  lists.sent[lists.sent_next++ % lists.sent.size()] = {
      peer, now + event_gossip.shard.options.swim.probe_timeout};
}
bool is_response_to_list(const EventGossipState& event_gossip, Instant now, const Endpoint& from) {
  return std::ranges::any_of(event_gossip.lists.sent, [&](const EventLists::Sent& list) {
    return now < list.until && list.to == from;
  });
}

struct ExtensionIn {
  EventGossipState& event_gossip;
  ShardState& shard;
  Instant now;
  const Endpoint& from;
  SyncCookie cookie;
  std::size_t bytes;

  void operator()(const EventIHave& message) {
    std::optional<EventSource> source;  // determined at the first missing event
    for (std::size_t i = 0; i < message.ids.size(); ++i) {
      if (DeliveryRecord* const known = shard.events.delivery_record_of(message.ids[i])) {
        ++shard.counters.event_ids_duplicate;
        count_up(known->ids);
        count_up(known->progress.duplicates);
      } else {
        if (!source)
          source = is_response_to_list(event_gossip, now, from) ? EventSource::repaired
                                                                : EventSource::requested;
        event_gossip.wants.add(message.ids[i], {from, cookie}, now, *source);
      }
    }
    if (source) request_events(event_gossip, now);
  }

  void operator()(const EventIWant& message) {
    event_gossip.lists.failed_attempts = 0;
    std::array<EventId, event_ids_per_request> held;
    std::size_t count = 0;
    const bool trusted = cookie == cookie_for(shard, from.address);
    PacketBatcher packets(shard, from);
    for (std::size_t i = 0; i < std::min(message.ids.size(), event_ids_per_request); ++i) {
      const auto event = shard.events.find(message.ids[i]);
      if (!event || !is_fetchable(shard, *event)) continue;
      held[count++] = message.ids[i];
      event->delivery->requested = true;
      if (!trusted) continue;
      const Bytes text = event_message(shard, now, *event);
      if (!packets.add(text)) break;
      count_up(event->delivery->served);
      ++shard.counters.user_events_out;
      ++shard.counters.serf_messages_out;
      shard.counters.serf_message_bytes_out += text.size() - 1;
    }
    if (trusted) return packets.send();
    // Wrong cookie: announce the ids again, with the cookie for the request's source address.
    send_ids(shard, from, std::span(held).first(count));
  }

  void operator()(const EventIdList& message) {
    if (!knows_past(event_gossip)) return;
    ++event_gossip.lists.number;
    std::size_t lacking = 0;
    for (std::size_t i = 0; i < message.refs.size(); ++i) {
      const EventRef entry = message.refs[i];
      const LamportTime time{to_number(message.from) + entry.after};
      if (const auto known = shard.events.find(entry.id)) {
        known->delivery->listed = event_gossip.lists.number;
      } else if (time >= shard.events.oldest_accepted() && shard.events.is_plausible(time)) {
        event_gossip.wants.add(entry.id, {from, cookie}, now, EventSource::repaired);
        ++lacking;
      }
    }
    std::array<EventId, 1'024> missing;
    const std::size_t missing_max =
        std::clamp<std::size_t>(ids_per_list_byte * bytes, list_entries_target, missing.size());
    std::size_t count = 0;
    shard.events.newest_first(message.to, [&](const EventBuffer::Held& event) {
      if (event.time < message.from || count == missing_max) return false;
      const bool in_list = event.delivery->listed == event_gossip.lists.number;
      if (!in_list && is_fetchable(shard, event)) missing[count++] = event.id;
      return true;
    });
    if (lacking + count > 0) event_gossip.lists.failed_attempts = 0;
    request_events(event_gossip, now);
    send_ids(shard, from, std::span(missing).first(count));
    if (count == 0 || message.refs.size() >= list_entries_min_for_both) compare_older(message);
  }

  void operator()(const EventChecksum& message) {
    std::array<std::byte, 16> buffer;
    Writer out(buffer);
    encode(cookie, EventChecksumReply{.equal = message.sum == shard.events.digest()}, out);
    send_uncompressed(shard, from, out.written());
  }

  void operator()(const EventChecksumReply& message) {
    if (cookie != cookie_for(shard, from.address)) return;
    ++(message.equal ? event_gossip.rounds.sums_equal : event_gossip.rounds.sums_different);
    if (!message.equal) send_event_list(event_gossip, now, from);
  }

  void operator()(const TraceRequest& message) {
    send_trace_response(shard, now, from, cookie, message);
  }
  void operator()(const TraceResponse& message) {
    apply_trace_response(event_gossip, now, cookie, message);
  }

  void compare_older(const EventIdList& theirs);
};

constexpr LamportTime newest{UINT64_MAX};

// Returns the checksum of the events with times in [from, to) that fit in a datagram.
std::uint32_t sum_between(ShardState& shard, LamportTime from, LamportTime to) {
  std::uint64_t sum = 0;
  shard.events.newest_first(to, [&](const EventBuffer::Held& event) {
    if (event.time < from) return false;
    if (is_fetchable(shard, event)) sum += to_number(event.id);
    return true;
  });
  return static_cast<std::uint32_t>(sum >> 32);
}

struct Listed {
  LamportTime time;
  EventId id;
};
// The range of Lamport times that a list covers.
struct Covered {
  LamportTime from, to;
};
void send_list(EventGossipState& event_gossip, Instant now, const Endpoint& peer, Covered times,
               std::span<const Listed> page = {}) {
  ShardState& shard = event_gossip.shard;
  static_assert(extension_header_bytes + 28 + event_refs_max * event_ref_bytes <=
                event_list_bytes_max);
  std::array<std::byte, event_list_bytes_max> buffer;
  Writer out(buffer);
  const LamportTime oldest = shard.events.oldest_accepted();
  encode(cookie_for(shard, peer.address),
         EventIdList{.from = times.from,
                     .to = times.to,
                     .oldest = oldest,
                     .older = sum_between(shard, oldest, times.from)},
         out);
  for (const Listed& event : page) {
    const std::uint64_t after = to_number(event.time) - to_number(times.from);
    put_event_ref({.after = static_cast<std::uint16_t>(after), .id = event.id}, out);
  }
  ++shard.counters.event_lists_out;
  record_list_sent(event_gossip, now, peer);
  send_uncompressed(shard, peer, out.written());
}

// Sends a list of the newest events before `before`.
void send_page(EventGossipState& event_gossip, Instant now, const Endpoint& peer,
               LamportTime before) {
  ShardState& shard = event_gossip.shard;
  std::array<Listed, event_refs_max> page;
  std::size_t count = 0;
  LamportTime from = std::min(before, shard.events.oldest_accepted());
  shard.events.newest_first(before, [&](const EventBuffer::Held& event) {
    if (!is_fetchable(shard, event)) return true;
    const bool next_time = count > 0 && event.time != page[count - 1].time;
    if (count < event_refs_max && !(next_time && count >= list_entries_target)) {
      page[count++] = {event.time, event.id};
      return true;
    }
    // Omit a Lamport time whose events do not all fit, unless it is the only one.
    if (page[0].time != event.time) {
      while (page[count - 1].time == event.time) --count;
    }
    from = page[count - 1].time;
    return false;
  });
  while (count > 1 && to_number(page[0].time) - to_number(page[count - 1].time) > UINT16_MAX) {
    --count;
  }
  if (count > 0 && to_number(page[0].time) - to_number(from) > UINT16_MAX) {
    from = page[count - 1].time;
  }
  send_list(event_gossip, now, peer, {from, before}, std::span(page).first(count));
}

// Continues the comparison with the events that are older than the received list, unless their
// checksums already match.
void ExtensionIn::compare_older(const EventIdList& theirs) {
  const LamportTime oldest = shard.events.oldest_accepted();
  if (theirs.from <= oldest || !may_respond(shard)) return;
  if (theirs.oldest < oldest) {
    // This node retains less history than the peer, so it cannot compute the peer's checksum. Send
    // an empty list with the local checksum, and let the peer compare.
    return send_list(event_gossip, now, from, {.from = theirs.from, .to = theirs.from});
  }
  if (sum_between(shard, theirs.oldest, theirs.from) != theirs.older) {
    send_page(event_gossip, now, from, theirs.from);
  }
}

}  // namespace

std::uint32_t recent_events_sum(const ShardState& shard) {
  if (shard.id == shard_zero) return shard.events.digest();
  return shard.view->shard(shard_zero).events.load(std::memory_order_relaxed);
}

void on_peer_event_checksum(EventGossipState& event_gossip, Instant now, const Endpoint& peer,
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
  EventLists& lists = event_gossip.lists;
  const std::uint32_t pair = sum * 0x9e37'79b1 + shard.events.digest();
  std::uint32_t& tried = lists.tried[pair % EventLists::tried_max];
  if (std::exchange(tried, pair) == pair) {
    if (lists.wait > 0) {
      --lists.wait;
      return;
    }
    if (++lists.failed_attempts > failed_list_attempts) {
      lists.wait = 1u << std::min(lists.failed_attempts - failed_list_attempts, wait_max_log2);
    }
  }
  send_event_list(event_gossip, now, peer);
}

void set_past_known(EventGossipState& event_gossip) {
  event_gossip.lists.past_known = true;
  event_gossip.lists.without_past = false;
}

void on_join_started(EventGossipState& event_gossip, bool ignore_old) {
  event_gossip.lists.without_past = ignore_old && !event_gossip.lists.past_known;
  event_gossip.replay_requested |= !ignore_old;
}

bool is_ignoring_old_events(const EventGossipState& event_gossip) {
  return event_gossip.lists.without_past;
}

void send_event_list(EventGossipState& event_gossip, Instant now, const Endpoint& peer) {
  if (!knows_past(event_gossip)) return;
  send_page(event_gossip, now, peer, newest);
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
                         SyncCookie cookie, const EventMessage& message, std::size_t bytes) {
  std::visit(ExtensionIn{event_gossip, event_gossip.shard, now, from, cookie, bytes}, message);
}

LamportTime event_clock_at_join(const EventGossipState& event_gossip) {
  return event_gossip.joined_at;
}

}  // namespace starling
