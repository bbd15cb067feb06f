#include "wire/application_message.h"

namespace starling {

Decoded<ApplicationMessage> decode_application_message(Bytes body) {
  Reader in(body, "application message");
  ApplicationMessage message;
  in.set_field("to");
  message.to = in.u64();
  in.set_field("from");
  const std::size_t length = in.u16();
  if (in.ok() && (length == 0 || length > application_name_bytes_max))
    in.fail(WireFault::out_of_range);
  message.from = as_text(in.take(length));
  if (!in.ok()) return std::unexpected(in.error());
  message.payload = in.rest();
  return message;
}

void encode(const ApplicationMessage& message, Writer& out) {
  out.u8(application_message_type);
  out.u64(message.to);
  out.u16(static_cast<std::uint16_t>(message.from.size()));
  out.put(as_bytes(message.from));
  out.put(message.payload);
}

}  // namespace starling
