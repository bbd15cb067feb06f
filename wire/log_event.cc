#include "wire/log_event.h"

namespace starling {

namespace {

constexpr std::uint8_t event_flag_coalesce = 1, event_flag_benchmark = 2, event_flag_serf_copy = 4,
                       event_flag_stamp = 8, event_flag_auxiliary = 16, event_flag_sender = 32;

}  // namespace

Bytes encode_log_event_prefix(const LogEvent& event, LogEventPrefix& buffer) {
  std::array<std::byte, 1 + 4 * varint_bytes_max> fields_buffer;
  Writer fields(fields_buffer);
  fields.u8(static_cast<std::uint8_t>(
      (event.coalesce ? event_flag_coalesce : 0) | (event.benchmark ? event_flag_benchmark : 0) |
      (event.serf_copy ? event_flag_serf_copy : 0) | (event.stamp.empty() ? 0 : event_flag_stamp) |
      (event.auxiliary ? event_flag_auxiliary : 0) |
      (event.sender.empty() ? 0 : event_flag_sender)));
  put_varint(to_number(event.time), fields);
  put_varint(event.name.size(), fields);
  if (!event.stamp.empty()) put_varint(event.stamp.size(), fields);
  if (!event.sender.empty()) put_varint(event.sender.size(), fields);
  Writer out(buffer);
  put_varint(fields.size() + event.bytes(), out);
  out.put(fields.written());
  return out.written();
}

[[gnu::flatten]] Decoded<std::size_t> log_event_length(Bytes stream) {
  Reader in(stream, "log event");
  in.set_field("size");
  const std::uint64_t size = read_varint(in);
  if (size > event_bytes_upper + event_sender_bytes_max + LogEventPrefix().size())
    in.fail(WireFault::too_large);
  if (!in.ok()) return std::unexpected(in.error());
  return in.offset() + size;
}

[[gnu::flatten]] Decoded<LogEvent> decode_log_event(Bytes record) {
  Reader in(record, "log event");
  const std::uint64_t size = read_varint(in);
  if (size != in.left()) in.fail(WireFault::malformed);
  const std::uint8_t flags = in.u8();
  LogEvent event{.time = LamportTime{read_varint(in)},
                 .coalesce = (flags & event_flag_coalesce) != 0,
                 .benchmark = (flags & event_flag_benchmark) != 0,
                 .serf_copy = (flags & event_flag_serf_copy) != 0,
                 .auxiliary = (flags & event_flag_auxiliary) != 0};
  in.set_field("name");
  const std::uint64_t name_bytes = read_varint(in);
  if (name_bytes > event_name_bytes_max) in.fail(WireFault::too_large);
  if ((flags & (event_flag_stamp | event_flag_sender)) != 0) {
    const std::uint64_t stamp_bytes = (flags & event_flag_stamp) != 0 ? read_varint(in) : 0;
    const std::uint64_t sender_bytes = (flags & event_flag_sender) != 0 ? read_varint(in) : 0;
    if (stamp_bytes > event_stamp_bytes_max || sender_bytes > event_sender_bytes_max)
      in.fail(WireFault::too_large);
    event.sender = as_text(in.take(sender_bytes));
    event.stamp = in.take(stamp_bytes);
  }
  event.name = as_text(in.take(name_bytes));
  if (!in.ok()) return std::unexpected(in.error());
  event.payload = in.rest();
  return event;
}

}  // namespace starling
