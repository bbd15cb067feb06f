#include "order/messages.h"

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

#include "wire/base/check.h"
#include "wire/varint.h"

namespace starling::order {

namespace {

// The byte that begins an item.
constexpr std::uint8_t item_head = 1;
constexpr std::uint8_t coalesce_bit = 2;

std::string_view take_short(Reader& in, const char* field, std::size_t bytes_max) {
  in.set_field(field);
  const std::size_t start = in.offset();
  const std::uint8_t size = in.u8();
  if (in.ok() && size > bytes_max) in.fail_at(WireFault::too_large, start);
  return as_text(in.take(size));
}
void put_short(std::string_view text, Writer& out) {
  CHECK(text.size() <= UINT8_MAX);
  out.u8(static_cast<std::uint8_t>(text.size()));
  out.put(as_bytes(text));
}
Bytes take_long(Reader& in, const char* field) {
  in.set_field(field);
  const std::uint64_t size = read_varint(in);
  return in.take(size);
}
void put_long(Bytes bytes, Writer& out) {
  put_varint(bytes.size(), out);
  out.put(bytes);
}
std::string_view take_topic(Reader& in) {
  return take_short(in, "topic", topic_bytes_max);
}
// Reads an assigned timestamp, which is never 0.
Hlc take_given(Reader& in, const char* field) {
  in.set_field(field);
  const Hlc hlc{in.u64()};
  if (in.ok() && hlc == Hlc{}) in.fail(WireFault::out_of_range);
  return hlc;
}

// Reads an item's header. Returns false at the end of the list.
bool take_head(Reader& in, std::uint8_t bits_allowed, std::uint8_t& head) {
  if (!in.ok() || in.left() == 0) return false;
  in.set_field("item");
  const std::size_t start = in.offset();
  head = in.u8();
  if (head == 0) return false;
  if ((head & ~bits_allowed) == 0 && (head & item_head) != 0) return true;
  in.fail_at(WireFault::unsupported, start);
  return false;
}

// Reads up to the end of the list.
template <class Item>
Items<Item> take_items(Reader& in) {
  const Items<Item> items(in.ok() ? in.rest() : Bytes());
  Item item;
  while (take_item(in, item)) {
  }
  return items;
}

Submission read_submission(Reader& in) {
  Submission message;
  message.topic = take_topic(in);
  message.sender = take_short(in, "sender", UINT8_MAX);
  message.events = take_items<SubmittedEvent>(in);
  // Timestamps must increase, so that the sender's order is unambiguous.
  in.set_field("mark");
  Hlc last{};
  for (const SubmittedEvent& event : message.events) {
    if (in.ok() && event.hlc <= last) in.fail(WireFault::out_of_range);
    last = event.hlc;
  }
  return message;
}

Refused read_refused(Reader& in) {
  Refused message;
  message.topic = take_topic(in);
  in.set_field("submitted");
  message.submitted = Hlc{in.u64()};
  in.set_field("why");
  message.why = Refusal{in.u8()};
  message.sequencer = take_short(in, "sequencer", UINT8_MAX);
  return message;
}

FetchRequest read_after(Reader& in) {
  FetchRequest message;
  message.topic = take_topic(in);
  in.set_field("mark");
  message.hlc = Hlc{in.u64()};
  return message;
}

Events read_events(Reader& in) {
  Events message;
  message.topic = take_topic(in);
  in.set_field("after");
  message.after = Hlc{in.u64()};
  message.until = Hlc{in.u64()};
  message.last = Hlc{in.u64()};
  // A response cannot cover events beyond the topic's head.
  const bool known =
      message.until >= message.after && message.until <= std::max(message.after, message.last);
  if (in.ok() && !known) in.fail(WireFault::out_of_range);
  message.events = take_items<StampedEvent>(in);
  return message;
}

void put_kind(DirectMessageKind kind, Writer& out) {
  out.u8(static_cast<std::uint8_t>(kind));
}

}  // namespace

bool take_item(Reader& in, SubmittedEvent& item) {
  std::uint8_t head = 0;
  if (!take_head(in, item_head | coalesce_bit, head)) return false;
  item.coalesce = (head & coalesce_bit) != 0;
  item.hlc = take_given(in, "mark");
  item.name = as_text(take_long(in, "name"));
  item.payload = take_long(in, "payload");
  return in.ok();
}
void put_item(const SubmittedEvent& item, Writer& out) {
  out.u8(item.coalesce ? item_head | coalesce_bit : item_head);
  out.u64(to_number(item.hlc));
  put_long(as_bytes(item.name), out);
  put_long(item.payload, out);
}

bool take_item(Reader& in, AcceptedEvent& item) {
  std::uint8_t head = 0;
  if (!take_head(in, item_head, head)) return false;
  item.submitted = take_given(in, "submitted");
  item.hlc = take_given(in, "mark");
  in.set_field("back");
  const std::uint64_t back = read_varint(in);
  if (in.ok() && back >= to_number(item.hlc)) in.fail(WireFault::out_of_range);
  item.before = back == 0 ? Hlc{} : Hlc{to_number(item.hlc) - back};
  in.set_field("key");
  item.key = in.u8();
  item.token = as_bytes(take_short(in, "token", token_bytes_max));
  return in.ok();
}
void put_item(const AcceptedEvent& item, Writer& out) {
  CHECK(item.before < item.hlc);
  out.u8(item_head);
  out.u64(to_number(item.submitted));
  out.u64(to_number(item.hlc));
  put_varint(item.before == Hlc{} ? 0 : to_number(item.hlc) - to_number(item.before), out);
  out.u8(item.key);
  put_short(as_text(item.token), out);
}

bool take_item(Reader& in, StampedEvent& item) {
  std::uint8_t head = 0;
  if (!take_head(in, item_head | coalesce_bit, head)) return false;
  item.coalesce = (head & coalesce_bit) != 0;
  item.stamp = take_long(in, "stamp");
  item.name = as_text(take_long(in, "name"));
  item.payload = take_long(in, "payload");
  return in.ok();
}
void put_item(const StampedEvent& item, Writer& out) {
  out.u8(item.coalesce ? item_head | coalesce_bit : item_head);
  put_long(item.stamp, out);
  put_long(as_bytes(item.name), out);
  put_long(item.payload, out);
}

bool take_item(Reader& in, TopicHead& item) {
  std::uint8_t head = 0;
  if (!take_head(in, item_head, head)) return false;
  item.topic = take_topic(in);
  item.last = take_given(in, "last");
  return in.ok();
}
void put_item(const TopicHead& item, Writer& out) {
  out.u8(item_head);
  put_short(item.topic, out);
  out.u64(to_number(item.last));
}

bool take_item(Reader& in, FailedSequencer& item) {
  std::uint8_t head = 0;
  if (!take_head(in, item_head, head)) return false;
  item.name = take_short(in, "name", UINT8_MAX);
  item.topics = as_text(take_long(in, "topics"));
  in.set_field("since");
  item.since = Hlc{in.u64()};
  return in.ok();
}
void put_item(const FailedSequencer& item, Writer& out) {
  out.u8(item_head);
  put_short(item.name, out);
  put_long(as_bytes(item.topics), out);
  out.u64(to_number(item.since));
}

std::string_view to_text(Refusal why) {
  switch (why) {
    case Refusal::elsewhere:
      return "this member is not the topic's sequencer";
    case Refusal::starting:
      return "the sequencer is starting";
    case Refusal::busy:
      return "the sequencer is overloaded";
    case Refusal::full:
      return "the sequencer's journal is full";
    case Refusal::failed:
      return "the sequencer's journal is unavailable";
    case Refusal::too_large:
      return "the event is too large for total order";
    case Refusal::forgotten:
      return "the sequencer has already sequenced later events";
  }
  return "the sequencer rejected the event for an unknown reason";  // newer version
}

Decoded<OrderMessage> decode_order_message(Bytes message) {
  Reader in(message, "order message");
  in.set_field("kind");
  const auto kind = DirectMessageKind{in.u8()};
  OrderMessage read;
  switch (kind) {
    case DirectMessageKind::submit:
      read = read_submission(in);
      break;
    case DirectMessageKind::accepted: {
      const std::string_view topic = take_topic(in);
      read = Accepted{.topic = topic, .events = take_items<AcceptedEvent>(in)};
      break;
    }
    case DirectMessageKind::refused:
      read = read_refused(in);
      break;
    case DirectMessageKind::fetch_request:
      read = read_after(in);
      break;
    case DirectMessageKind::events:
      read = read_events(in);
      break;
    case DirectMessageKind::heads_request:
      read = HeadsRequest{take_items<TopicHead>(in)};
      break;
    case DirectMessageKind::heads:
      read = Heads{take_items<TopicHead>(in)};
      break;
    case DirectMessageKind::failed_request:
      read = FailedSequencersRequest{as_text(take_long(in, "topics"))};
      break;
    case DirectMessageKind::failed:
      read = Failed{take_items<FailedSequencer>(in)};
      break;
    case DirectMessageKind::optimistic:
    case DirectMessageKind::withdrawn: {
      const Submission what = read_submission(in);
      read = OptimisticMessage{.withdrawn = kind == DirectMessageKind::withdrawn,
                               .topic = what.topic,
                               .sender = what.sender,
                               .events = what.events};
      break;
    }
    default:
      if (in.ok()) in.fail_at(WireFault::unsupported, 0);
      break;
  }
  in.set_field("padding");
  const Bytes padding = in.take(in.left());
  if (std::ranges::any_of(padding, [](std::byte byte) { return byte != std::byte{0}; })) {
    in.fail(WireFault::malformed);
  }
  if (!in.ok()) return std::unexpected(in.error());
  return read;
}

void begin_submission(std::string_view topic, std::string_view sender, Writer& out) {
  put_kind(DirectMessageKind::submit, out);
  put_short(topic, out);
  put_short(sender, out);
}
void begin_accepted(std::string_view topic, Writer& out) {
  put_kind(DirectMessageKind::accepted, out);
  put_short(topic, out);
}
void begin_optimistic(const OptimisticMessage& head, Writer& out) {
  put_kind(head.withdrawn ? DirectMessageKind::withdrawn : DirectMessageKind::optimistic, out);
  put_short(head.topic, out);
  put_short(head.sender, out);
}
void begin_events(const Events& head, Writer& out) {
  put_kind(DirectMessageKind::events, out);
  put_short(head.topic, out);
  out.u64(to_number(head.after));
  out.u64(to_number(head.until));
  out.u64(to_number(head.last));
}
void begin_heads(DirectMessageKind kind, Writer& out) {
  CHECK(kind == DirectMessageKind::heads_request || kind == DirectMessageKind::heads);
  put_kind(kind, out);
}
void begin_failed(Writer& out) {
  put_kind(DirectMessageKind::failed, out);
}
void put_failed_request(const FailedSequencersRequest& message, Writer& out) {
  put_kind(DirectMessageKind::failed_request, out);
  put_long(as_bytes(message.topics), out);
}
void put_refused(const Refused& message, Writer& out) {
  put_kind(DirectMessageKind::refused, out);
  put_short(message.topic, out);
  out.u64(to_number(message.submitted));
  out.u8(static_cast<std::uint8_t>(message.why));
  put_short(message.sequencer, out);
}
void put_after(const FetchRequest& message, Writer& out) {
  put_kind(DirectMessageKind::fetch_request, out);
  put_short(message.topic, out);
  out.u64(to_number(message.hlc));
  // Pad to the size of an empty response, so that the sequencer may respond to an unverified
  // address. The response carries a cookie, with which the next request verifies the address.
  for (int i = 0; i < 2; ++i) out.u64(0);
}

void put_heads(const HeadsRequest& request, std::span<const std::pair<std::string, Hlc>> positions,
               Writer& out) {
  std::map<std::string_view, Hlc> known;
  for (const TopicHead& head : request.heads) known[head.topic] = head.last;
  std::vector<TopicHead> heads;
  for (const auto& [topic, last] : positions) {
    const auto named = known.find(topic);
    if (last > (named == known.end() ? Hlc{} : named->second))
      heads.push_back({.topic = topic, .last = last});
  }
  std::ranges::sort(heads, std::greater(), [&](const TopicHead& head) {
    return std::pair(known.contains(head.topic), head.last);
  });
  // A new sequencer must learn the highest id of all.
  const auto newest = std::ranges::max_element(heads, {}, &TopicHead::last);
  if (newest != heads.end()) std::rotate(heads.begin(), newest, newest + 1);
  begin_heads(DirectMessageKind::heads, out);
  for (const TopicHead& head : heads) {
    if (!put(head, out)) return;
  }
}

void pad_to(std::size_t bytes, Writer& out) {
  while (out.ok() && out.size() < bytes) out.u8(0);
}

}  // namespace starling::order
