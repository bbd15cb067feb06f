#include "wire/extension.h"

#include <algorithm>
#include <array>

#include "wire/base/check.h"
#include "wire/varint.h"

namespace starling {

namespace {

// Consumes the rest of the message, which must be at most `pieces_max` items of `piece_bytes` each.
Bytes take_fixed_size_items(Reader& in, const char* field, std::size_t piece_bytes,
                            std::size_t pieces_max) {
  in.set_field(field);
  if (in.ok() && in.left() % piece_bytes != 0) in.fail(WireFault::truncated);
  if (in.ok() && in.left() > pieces_max * piece_bytes) in.fail(WireFault::too_large);
  return in.take(in.left());
}

constexpr std::uint8_t short_ids_bit = 128;  // flag in the kind byte

EventIds read_event_ids(Reader& in, std::uint8_t kind) {
  const bool all_short = (kind & short_ids_bit) != 0;
  const std::size_t bytes = all_short ? short_id_bytes : event_id_bytes;
  return EventIds(take_fixed_size_items(in, "ids", bytes, announced_ids_max), all_short);
}

EventIdList read_list(Reader& in) {
  in.set_field("from");
  EventIdList list;
  list.from = LamportTime{in.u64()};
  list.to = LamportTime{in.u64()};
  list.oldest = LamportTime{in.u64()};
  list.older = in.u32();
  if (in.ok() && list.to < list.from) in.fail(WireFault::out_of_range);
  list.refs = EventRefs(take_fixed_size_items(in, "refs", event_ref_bytes, event_refs_max));
  return list;
}

bool read_flag(Reader& in, const char* field) {
  in.set_field(field);
  const std::uint8_t flag = in.u8();
  if (in.ok() && flag > 1) in.fail_at(WireFault::out_of_range, in.offset() - 1);
  return flag == 1;
}

// Pads a TraceRequest to the size of its response, to prevent amplification.
constexpr std::array<std::byte, 15> trace_padding{};

TraceRequest read_trace_request(Reader& in) {
  in.set_field("id");
  TraceRequest message;
  message.id = EventId{in.u64()};
  message.echo = in.u64();
  in.set_field("padding");
  const Bytes padding = in.take(trace_padding.size());
  if (in.ok() && !equal(padding, trace_padding)) in.fail(WireFault::out_of_range);
  return message;
}

TraceResponse read_trace_response(Reader& in) {
  in.set_field("id");
  TraceResponse message;
  message.id = EventId{in.u64()};
  message.echo = in.u64();
  message.age = in.u64();
  message.received = read_flag(in, "has");
  DeliveryStats& delivery_stats = message.delivery_stats;
  delivery_stats.source = EventSource{in.u8()};
  delivery_stats.hops = in.u8();
  delivery_stats.copies = in.u8();
  delivery_stats.ids = in.u8();
  delivery_stats.served = in.u8();
  delivery_stats.sent = in.u8();
  return message;
}

MemberIds read_member_ids(Reader& in) {
  in.set_field("ids");
  if (in.ok() && in.left() > member_ids_bytes_max) in.fail(WireFault::too_large);
  const Bytes raw = in.rest();
  while (in.ok() && in.left() > 0) MemberIds::read(in);
  return MemberIds(raw);
}

template <class Body>
void put_head(SyncCookie cookie, Writer& out, bool short_ids = false) {
  out.u8(extension_message_type);
  out.u8(
      static_cast<std::uint8_t>(ExtensionBody(Body{}).index() | (short_ids ? short_ids_bit : 0)));
  out.u32(to_number(cookie));
}

}  // namespace

EventIds::EventIds(std::span<const EventId> ids, Buffer& buffer)
    : all_short_(std::ranges::all_of(ids, is_short)) {
  CHECK(ids.size() <= announced_ids_max);
  Writer out(buffer);
  for (const EventId id : ids) {
    if (all_short_) {
      out.u32(static_cast<std::uint32_t>(to_number(id)));
    } else {
      out.u64(to_number(id));
    }
  }
  raw_ = out.written();
}

EventId EventIds::operator[](std::size_t index) const {
  if (all_short_)
    return EventId{Reader(raw_.subspan(index * short_id_bytes, short_id_bytes)).u32()};
  Reader in(raw_.subspan(index * event_id_bytes, event_id_bytes));
  return EventId{in.u64()};
}

EventRef EventRefs::operator[](std::size_t index) const {
  Reader in(raw_.subspan(index * event_ref_bytes, event_ref_bytes));
  EventRef ref;
  ref.after = in.u16();
  ref.id = EventId{in.u64()};
  return ref;
}

MemberId MemberIds::read(Reader& in) {
  MemberId id;
  id.name = in.u64();
  const std::size_t at = in.offset();
  const std::uint64_t incarnation = read_varint(in);
  if (in.ok() && incarnation > UINT32_MAX) in.fail_at(WireFault::out_of_range, at);
  id.incarnation = Incarnation{static_cast<std::uint32_t>(incarnation)};
  return id;
}

bool is_about_members(Bytes message) {
  constexpr std::size_t first = ExtensionBody(MemberIHave{}).index();
  return message.size() > 1 && message[0] == std::byte{extension_message_type} &&
         (message[1] == std::byte{first} || message[1] == std::byte{first + 1});
}

Decoded<ExtensionMessage> decode_extension(Bytes body) {
  Reader in(body, "extension");
  in.set_field("kind");
  const std::uint8_t kind = in.u8();
  ExtensionMessage message;
  in.set_field("cookie");
  message.cookie = SyncCookie{in.u32()};
  switch (kind) {
    case 0:
    case 0 | short_ids_bit:
      message.body = EventIHave{read_event_ids(in, kind)};
      break;
    case 1:
    case 1 | short_ids_bit:
      message.body = EventIWant{read_event_ids(in, kind)};
      break;
    case 2:
      message.body = read_list(in);
      break;
    case 3:
      in.set_field("sum");
      message.body = EventChecksum{in.u32()};
      break;
    case 4:
      message.body = EventChecksumReply{.equal = read_flag(in, "equal")};
      break;
    case 5:
      message.body = read_trace_request(in);
      break;
    case 6:
      message.body = read_trace_response(in);
      break;
    case 7: {
      in.set_field("echoed_cookie");
      const SyncCookie echoed_cookie{in.u32()};
      message.body =
          DirectMessageFrame{.echoed_cookie = echoed_cookie, .content = in.take(in.left())};
      break;
    }
    case 8:
      message.body = MemberIHave{read_member_ids(in)};
      break;
    case 9:
      message.body = MemberIWant{read_member_ids(in)};
      break;
    case 10:
      message.body = ClockSync{.is_request = read_flag(in, "request"),
                               .members = LamportTime{in.u64()},
                               .events = LamportTime{in.u64()},
                               .queries = LamportTime{in.u64()}};
      break;
    default:
      if (in.ok()) in.fail_at(WireFault::unsupported, 0);
      break;
  }
  if (in.ok() && in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

void encode(SyncCookie cookie, const EventIHave& message, Writer& out) {
  put_head<EventIHave>(cookie, out, message.ids.all_short());
  out.put(message.ids.raw());
}
void encode(SyncCookie cookie, const EventIWant& message, Writer& out) {
  put_head<EventIWant>(cookie, out, message.ids.all_short());
  out.put(message.ids.raw());
}
void encode(SyncCookie cookie, const EventIdList& message, Writer& out) {
  put_head<EventIdList>(cookie, out);
  out.u64(to_number(message.from));
  out.u64(to_number(message.to));
  out.u64(to_number(message.oldest));
  out.u32(message.older);
  out.put(message.refs.raw());
}
void encode(SyncCookie cookie, const EventChecksum& message, Writer& out) {
  put_head<EventChecksum>(cookie, out);
  out.u32(message.sum);
}
void encode(SyncCookie cookie, const EventChecksumReply& message, Writer& out) {
  put_head<EventChecksumReply>(cookie, out);
  out.u8(message.equal ? 1 : 0);
}
void encode(SyncCookie cookie, const TraceRequest& message, Writer& out) {
  put_head<TraceRequest>(cookie, out);
  out.u64(to_number(message.id));
  out.u64(message.echo);
  out.put(trace_padding);
}
void encode(SyncCookie cookie, const TraceResponse& message, Writer& out) {
  put_head<TraceResponse>(cookie, out);
  out.u64(to_number(message.id));
  out.u64(message.echo);
  out.u64(message.age);
  out.u8(message.received ? 1 : 0);
  const DeliveryStats& delivery_stats = message.delivery_stats;
  for (const std::uint8_t number :
       {static_cast<std::uint8_t>(delivery_stats.source), delivery_stats.hops,
        delivery_stats.copies, delivery_stats.ids, delivery_stats.served, delivery_stats.sent}) {
    out.u8(number);
  }
}

void encode(SyncCookie cookie, const DirectMessageFrame& message, Writer& out) {
  put_head<DirectMessageFrame>(cookie, out);
  out.u32(to_number(message.echoed_cookie));
  out.put(message.content);
}

void encode(SyncCookie cookie, const MemberIHave& message, Writer& out) {
  put_head<MemberIHave>(cookie, out);
  out.put(message.ids.raw());
}
void encode(SyncCookie cookie, const MemberIWant& message, Writer& out) {
  put_head<MemberIWant>(cookie, out);
  out.put(message.ids.raw());
}
void encode(SyncCookie cookie, const ClockSync& message, Writer& out) {
  put_head<ClockSync>(cookie, out);
  out.u8(message.is_request ? 1 : 0);
  out.u64(to_number(message.members));
  out.u64(to_number(message.events));
  out.u64(to_number(message.queries));
}

void put_event_ref(const EventRef& ref, Writer& out) {
  out.u16(ref.after);
  out.u64(to_number(ref.id));
}

void put_member_id(const MemberId& id, Writer& out) {
  out.u64(id.name);
  put_varint(to_number(id.incarnation), out);
}

Bytes find_event_part(Bytes parts, EventPart kind) {
  Reader in(parts);
  while (in.left() > 0) {
    const auto found = EventPart{in.u8()};
    const Bytes content = in.take(read_varint(in));
    if (!in.ok()) return {};
    if (found == kind) return content;
  }
  return {};
}

void put_event_part(EventPart kind, Bytes content, Writer& out) {
  out.u8(static_cast<std::uint8_t>(kind));
  put_varint(content.size(), out);
  out.put(content);
}

}  // namespace starling
