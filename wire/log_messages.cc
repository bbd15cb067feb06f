#include "wire/log_messages.h"

namespace starling {

[[gnu::flatten]] Decoded<LogMessage> decode_log_message(Bytes body) {
  return read_message<LogMessage>(body, "log message");
}

[[gnu::flatten]] void encode_log_message(const LogMessage& message, Writer& out) {
  out.u8(log_message_type);
  write_fields(message, out);
}

void add_log_head_age(MutableBytes entry, std::uint64_t age_ms) {
  const MutableBytes field = entry.last(sizeof(std::uint32_t));
  const std::uint64_t sum = Reader(field).u32() + std::min<std::uint64_t>(age_ms, UINT32_MAX);
  Writer(field).u32(static_cast<std::uint32_t>(std::min<std::uint64_t>(sum, UINT32_MAX)));
}

LogId log_message_subject(Bytes message) {
  Reader in(message);
  in.skip(2);
  return read_fields<LogId>(in);
}

}  // namespace starling
