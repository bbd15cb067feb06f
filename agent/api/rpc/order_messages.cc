#include "agent/api/rpc/order_messages.h"

#include <charconv>

namespace starling::agent {

void TimestampId::read(Reader& in, std::uint64_t& value) {
  const std::string_view text = msgpack::read_text(in);
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc() || parsed.ptr != end) in.fail(WireFault::out_of_range);
}

void append_order_record(std::string& out, std::uint64_t stream, const HandlerEvent& event) {
  const EventPosition& position = *event.position;
  append_response(out, stream, {}, {});
  if (event.kind == HandlerEvent::Kind::progress) {
    return append(out, ProgressRecord{position.cursor});
  }
  if (event.kind == HandlerEvent::Kind::gap) {
    return append(out, GapRecord{.topic = position.topic,
                                 .order = position.order,
                                 .sender = position.sender,
                                 .after = position.after,
                                 .id = position.id,
                                 .cursor = position.cursor,
                                 .missed = position.missed});
  }
  if (event.is_optimistic()) {
    return append(out, OptimisticEventRecord{.event = event.kind_text(),
                                             .topic = position.topic,
                                             .sender = position.sender,
                                             .id = position.id,
                                             .cursor = position.cursor,
                                             .name = event.name,
                                             .payload = event.payload});
  }
  append_inlined(out, OrderedEventRecord{.topic = position.topic,
                                         .order = position.order,
                                         .sender = position.sender,
                                         .id = position.id,
                                         .cursor = position.cursor,
                                         .timestamp = position.timestamp,
                                         .tentative_id = position.tentative_id,
                                         .time = to_number(event.time),
                                         .name = event.name,
                                         .payload = event.payload,
                                         .verified = position.verified,
                                         .late = position.late});
}

}  // namespace starling::agent
