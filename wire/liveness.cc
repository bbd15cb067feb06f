#include "wire/liveness.h"

namespace starling {

Decoded<LivenessHello> decode_liveness_hello(Bytes body) {
  Reader in(body, "liveness");
  in.set_field("target");
  LivenessHello message;
  message.target = in.u64();
  in.set_field("from");
  message.from = in.u64();
  if (in.ok() && in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

void encode(const LivenessHello& message, Writer& out) {
  out.u8(liveness_message_type);
  out.u64(message.target);
  out.u64(message.from);
}

}  // namespace starling
