#include "core/exchange/event_ids.h"

#include <algorithm>
#include <utility>

#include "core/exchange/clocks.h"
#include "core/exchange/event_trace.h"
#include "core/exchange/member_news.h"
#include "core/exchange/notes.h"
#include "core/exchange/sync.h"
#include "core/node/cookie.h"
#include "core/node/route.h"
#include "core/node/send.h"

namespace starling {

namespace {

// Ids in one question: a forged one must not draw a flood, and the rest is asked for next.
constexpr std::size_t asked_at_once = 32;
// Marks in one list, if they are not all of one time.
constexpr std::size_t marks_usual = 64;
// A shorter list earns ids or a list of ours, not both: it may be forged.
constexpr std::size_t marks_answered = 16;
// Ids told for a list that lacks them, a byte of it: eight times its length, or marks_usual.
constexpr std::size_t ids_told_a_byte = 1;
// How long an answer may take, as a part of the time-out of a probe.
constexpr int answers_a_probe = 10;
// Lists in a row that nobody answered, for checksums that were tried before, until the next ones
// wait, and the longest wait, in pings.
constexpr std::uint32_t lists_in_vain = 4, wait_max_log2 = 6;
// What the message of an event takes beside its words: keys, numbers, type bytes.
constexpr std::size_t event_overhead_bytes = 64;

void arm(Node& node, Instant now) {
  const Instant due = node.wanted_events.next_due();
  if (due != Instant::max()) node.wheel.arm(timer(FixedTimer::wanted_events), std::max(due, now));
}

// Without push/pulls there is no join to wait for, and without streams only one that leaves the
// past out: that waits for the clocks, see clocks.h.
bool knows_past(const Node& node) {
  const SwimOptions& swim = node.options.swim;
  return node.event_lists.past_known || swim.push_pull_interval <= Duration::zero() ||
         (!swim.streams && !leaves_past_out(node));
}

// RumourKnown or RumourWanted, with at most rumour_ids_max.
template <class Message>
void send_message_of_ids(Node& node, const Endpoint& to, SyncCookie cookie,
                         std::span<const EventId> ids) {
  EventIds::Room ids_room;
  std::array<std::byte, rumour_header_bytes + sizeof ids_room> room;
  Writer out(room);
  encode(cookie, Message{EventIds(ids, ids_room)}, out);
  send_uncompressed(node, to, out.written());
}

void send_ids(Node& node, const Endpoint& to, std::span<const EventId> ids) {
  node.counters.event_ids_out += ids.size();
  while (!ids.empty()) {
    const std::size_t count = std::min(rumour_ids_max, ids.size());
    send_message_of_ids<RumourKnown>(node, to, cookie_for(node, to.address), ids.first(count));
    ids = ids.subspan(count);
  }
}

void note_list_sent(Node& node, Instant now, const Endpoint& peer) {
  EventLists& lists = node.event_lists;
  lists.sent[lists.sent_next++ % lists.sent.size()] = {peer, now + node.options.swim.probe_timeout};
}
bool answers_list(const Node& node, Instant now, const Endpoint& from) {
  return std::ranges::any_of(node.event_lists.sent, [&](const EventLists::Sent& list) {
    return now < list.until && list.to == from;
  });
}

struct RumourIn {
  Node& node;
  Instant now;
  const Endpoint& from;
  SyncCookie cookie;
  std::size_t bytes;

  void operator()(const RumourKnown& message) {
    std::optional<EventSource> way;  // looked for when an event is missing
    for (std::size_t i = 0; i < message.ids.size(); ++i) {
      if (EventStory* const known = node.events.story_of(message.ids[i])) {
        ++node.counters.event_ids_known;
        count_up(known->ids);
        count_up(known->course.heard);
      } else {
        if (!way) way = answers_list(node, now, from) ? EventSource::repaired : EventSource::asked;
        node.wanted_events.hear(message.ids[i], {from, cookie}, now, *way);
      }
    }
    if (way) ask_for_events(node, now);
  }

  void operator()(const RumourWanted& message) {
    node.event_lists.in_vain = 0;
    std::array<EventId, asked_at_once> held;
    std::size_t count = 0;
    const bool trusted = cookie == cookie_for(node, from.address);
    Bundles packets(node, from);
    for (std::size_t i = 0; i < std::min(message.ids.size(), asked_at_once); ++i) {
      const auto event = node.events.find(message.ids[i]);
      if (!event || !fits_datagram(node, *event)) continue;
      held[count++] = message.ids[i];
      event->story->asked = true;
      if (!trusted) continue;
      const Bytes text = event_message(node, *event);
      if (!packets.add(text)) break;
      count_up(event->story->answers);
      ++node.counters.user_events_answered;
      ++node.counters.user_events_out;
      ++node.counters.serf_messages_out;
      node.counters.serf_message_bytes_out += text.size() - 1;
    }
    if (trusted) return packets.send();
    // Told as often as asked, with the cookie for the address that the question came from.
    send_ids(node, from, std::span(held).first(count));
  }

  void operator()(const RumourList& message) {
    if (!knows_past(node)) return;
    ++node.event_lists.number;
    std::size_t lacking = 0;
    for (std::size_t i = 0; i < message.marks.size(); ++i) {
      const EventMark mark = message.marks[i];
      const LamportTime time{to_number(message.from) + mark.after};
      if (const auto known = node.events.find(mark.id)) {
        known->story->listed = node.event_lists.number;
      } else if (time >= node.events.oldest_accepted() && node.events.believes(time)) {
        node.wanted_events.hear(mark.id, {from, cookie}, now, EventSource::repaired);
        ++lacking;
      }
    }
    std::array<EventId, 1'024> missing;
    const std::size_t missing_max =
        std::clamp<std::size_t>(ids_told_a_byte * bytes, marks_usual, missing.size());
    std::size_t count = 0;
    node.events.newest_first(message.to, [&](const EventBuffer::Held& event) {
      if (event.time < message.from || count == missing_max) return false;
      const bool told = event.story->listed == node.event_lists.number;
      if (!told && fits_datagram(node, event)) missing[count++] = event.id;
      return true;
    });
    if (lacking + count > 0) node.event_lists.in_vain = 0;
    ask_for_events(node, now);
    send_ids(node, from, std::span(missing).first(count));
    if (count == 0 || message.marks.size() >= marks_answered) compare_older(message);
  }

  void operator()(const RumourSum& message) {
    std::array<std::byte, 16> room;
    Writer out(room);
    encode(cookie, RumourAnswer{.equal = message.sum == node.events.digest()}, out);
    send_uncompressed(node, from, out.written());
  }

  void operator()(const RumourAnswer& message) {
    if (cookie != cookie_for(node, from.address)) return;
    ++(message.equal ? node.talking.sums_equal : node.talking.sums_different);
    if (!message.equal) send_event_list(node, now, from);
  }

  void operator()(const RumourTaleWanted& message) { tell_tale(node, now, from, cookie, message); }
  void operator()(const RumourTale& message) { take_tale(node, now, cookie, message); }
  void operator()(const RumourNote& message) { take_note(node, now, from, cookie, message); }
  void operator()(const RumourMembers& message) {
    take_member_ids(node, now, {from, cookie}, message);
  }
  void operator()(const RumourMembersWanted& message) {
    tell_members(node, {from, cookie}, message);
  }
  void operator()(const RumourClocks& message) {
    if (message.asks) return tell_clocks(node, from, cookie);
    if (node.options.swim.streams || take_clocks_of_join(node, now, cookie, message)) return;
    if (cookie == cookie_for(node, from.address)) take_clocks(node, now, message);
  }

  void compare_older(const RumourList& theirs);
};

constexpr LamportTime newest{UINT64_MAX};

// What our events of these times add up to, as far as lists can name them.
std::uint32_t sum_between(Node& node, LamportTime from, LamportTime to) {
  std::uint64_t sum = 0;
  node.events.newest_first(to, [&](const EventBuffer::Held& event) {
    if (event.time < from) return false;
    if (fits_datagram(node, event)) sum += to_number(event.id);
    return true;
  });
  return static_cast<std::uint32_t>(sum >> 32);
}

struct Listed {
  LamportTime time;
  EventId id;
};
// `times`: what the list covers.
struct Covered {
  LamportTime from, to;
};
void send_list(Node& node, Instant now, const Endpoint& peer, Covered times,
               std::span<const Listed> page = {}) {
  static_assert(rumour_header_bytes + 28 + rumour_marks_max * event_mark_bytes <=
                event_list_bytes_max);
  std::array<std::byte, event_list_bytes_max> room;
  Writer out(room);
  const LamportTime oldest = node.events.oldest_accepted();
  encode(cookie_for(node, peer.address),
         RumourList{.from = times.from,
                    .to = times.to,
                    .oldest = oldest,
                    .older = sum_between(node, oldest, times.from)},
         out);
  for (const Listed& event : page) {
    const std::uint64_t after = to_number(event.time) - to_number(times.from);
    put_mark({.after = static_cast<std::uint16_t>(after), .id = event.id}, out);
  }
  ++node.counters.event_lists_out;
  note_list_sent(node, now, peer);
  send_uncompressed(node, peer, out.written());
}

// Our newest events before `before`.
void send_page(Node& node, Instant now, const Endpoint& peer, LamportTime before) {
  std::array<Listed, rumour_marks_max> page;
  std::size_t count = 0;
  LamportTime from = std::min(before, node.events.oldest_accepted());
  node.events.newest_first(before, [&](const EventBuffer::Held& event) {
    if (!fits_datagram(node, event)) return true;
    const bool next_time = count > 0 && event.time != page[count - 1].time;
    if (count < rumour_marks_max && !(next_time && count >= marks_usual)) {
      page[count++] = {event.time, event.id};
      return true;
    }
    // A time that is not listed whole is left out, unless there is no other.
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
  send_list(node, now, peer, {from, before}, std::span(page).first(count));
}

// Both go on, each with its own older events, until what is left adds up to the same.
void RumourIn::compare_older(const RumourList& theirs) {
  const LamportTime oldest = node.events.oldest_accepted();
  if (theirs.from <= oldest || !may_answer(node)) return;
  if (theirs.oldest < oldest) {
    // We have forgotten more than they: they have to say whether the rest is the same.
    return send_list(node, now, from, {.from = theirs.from, .to = theirs.from});
  }
  if (sum_between(node, theirs.oldest, theirs.from) != theirs.older) {
    send_page(node, now, from, theirs.from);
  }
}

}  // namespace

void apply_rumour(Node& node, Instant now, Bytes message, const Endpoint& from) {
  const Decoded<RumourMessage> decoded = decode_rumour(message.subspan(1));
  if (!decoded || !node.sync) {
    ++node.counters.messages_dropped;
    if (decoded) return;
    node.report.trace(now, TraceKind::message_dropped, {.endpoint = from, .error = decoded.error()},
                      node.counters);
    return;
  }
  std::visit(RumourIn{node, now, from, decoded->cookie, message.size()}, decoded->body);
}

std::uint32_t recent_events_sum(const Node& node) {
  if (node.id == front_lane) return node.events.digest();
  return node.view->lane(front_lane).events.load(std::memory_order_relaxed);
}

void note_events_of(Node& node, Instant now, const Endpoint& peer, std::uint32_t sum) {
  // Our join has failed, and others have come to us: no state will say where the past ends.
  if (node.id == front_lane && !node.options.swim.streams && !knows_past(node) &&
      may_answer(node)) {
    return ask_for_clocks(node, peer);
  }
  if (sum == recent_events_sum(node)) return;
  if (node.id != front_lane) {
    post(node, front_lane, mails::EventsOf{.peer = peer, .sum = sum});
    return;
  }
  // The next ping does as well.
  if (node.overrun() || !may_answer(node) || !knows_past(node)) return;
  EventLists& lists = node.event_lists;
  const std::uint32_t pair = sum * 0x9e37'79b1 + node.events.digest();
  std::uint32_t& tried = lists.tried[pair % EventLists::tried_max];
  if (std::exchange(tried, pair) == pair) {
    if (lists.wait > 0) {
      --lists.wait;
      return;
    }
    if (++lists.in_vain > lists_in_vain) {
      lists.wait = 1u << std::min(lists.in_vain - lists_in_vain, wait_max_log2);
    }
  }
  send_event_list(node, now, peer);
}

void note_past_known(Node& node) {
  node.event_lists.past_known = true;
  node.event_lists.without_past = false;
}

void note_join(Node& node, bool ignore_old) {
  node.event_lists.without_past = ignore_old && !node.event_lists.past_known;
}

bool leaves_past_out(const Node& node) {
  return node.event_lists.without_past;
}

void send_event_list(Node& node, Instant now, const Endpoint& peer) {
  if (!knows_past(node)) return;
  send_page(node, now, peer, newest);
}

void ask_for_events(Node& node, Instant now) {
  const Instant again = now + node.options.swim.probe_timeout / answers_a_probe;
  std::array<EventId, asked_at_once> ids;
  WantedEvents::Teller teller;
  while (may_answer(node)) {
    const std::size_t count = node.wanted_events.take_due(now, again, teller, ids);
    if (count == 0) break;
    node.counters.user_events_asked += count;
    send_message_of_ids<RumourWanted>(node, teller.at, teller.cookie, std::span(ids).first(count));
  }
  arm(node, now);
}

Bytes event_message(Node& node, const EventBuffer::Held& event) {
  // The hops behind it are the only thing that changes on its way.
  std::array<std::byte, event_parts_bytes_max> room;
  std::ranges::copy(event.parts, room.begin());
  const Bytes gossip = find_event_part(event.parts, EventPart::gossip);
  if (gossip.size() == gossip_part_bytes) {
    const auto hops = static_cast<std::uint8_t>(std::min(event.story->course.hop + 1, 255));
    room[static_cast<std::size_t>(gossip.data() - event.parts.data()) + gossip_part_bytes - 1] =
        std::byte{hops};
  }
  Writer out(node.user_scratch);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(UserEvent{.time = event.time,
                   .name = event.event.name,
                   .payload = event.event.payload,
                   .coalesce = event.coalesce,
                   .parts = Bytes(room).first(event.parts.size())},
         out);
  CHECK(out.ok());  // it came in a message, and is no longer than that
  return out.written();
}

bool fits_datagram(const Node& node, const EventBuffer::Held& event) {
  return fits_datagram(node,
                       event.event.name.size() + event.event.payload.size() + event.parts.size());
}
bool fits_datagram(const Node& node, std::size_t event_bytes) {
  return event_bytes + event_overhead_bytes <= packet_room(node);
}

}  // namespace starling
