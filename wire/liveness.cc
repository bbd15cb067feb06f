#include "wire/liveness.h"

namespace starling {

Decoded<LivenessHello> decode_liveness_hello(Bytes body) {
  Reader in(body, "tether");
  in.set_field("meant");
  LivenessHello message;
  message.meant = in.u64();
  in.set_field("from");
  message.from = in.u64();
  if (in.ok() && in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

void encode(const LivenessHello& message, Writer& out) {
  out.u8(liveness_message_type);
  out.u64(message.meant);
  out.u64(message.from);
}

}  // namespace starling
