#include "wire/extension.h"

#include <algorithm>
#include <array>

#include "wire/base/check.h"
#include "wire/varint.h"

namespace starling {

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

void EventIds::Format::read(Reader& in, EventIds& ids) const {
  ids.all_short_ = in.left() % short_id_bytes != 1;
  field::Padding{}.read(in, ids.all_short_ ? 0 : 1);
  field::Items{ids.all_short_ ? short_id_bytes : event_id_bytes, announced_ids_max}.read(in,
                                                                                         ids.raw_);
}

Decoded<ExtensionMessage> decode_extension(Bytes body) {
  return read_message<ExtensionMessage>(body);
}

void encode(SyncCookie cookie, const ExtensionBody& body, Writer& out) {
  out.u8(extension_message_type);
  write_fields(ExtensionMessage{cookie, body}, out);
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
