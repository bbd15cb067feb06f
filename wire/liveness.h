// LivenessHello: the only message on a liveness connection, an idle TCP connection whose closing
// signals that a process has exited.
//
// An observer dials the member that it monitors (core/detector/liveness_dial.h) and sends this
// message. The connection then stays idle until one process exits and its kernel closes the socket.
// Go peers do not know the message type, so it is sent only to members that announce starling's
// extensions (core/swim/versions.h). Values and pure functions.
#pragma once

#include "wire/fields.h"

namespace starling {

// The type byte. It shares its number space with memberlist's message types.
inline constexpr std::uint8_t liveness_message_type = 85;
inline constexpr std::size_t liveness_hello_bytes = 16;

struct LivenessHello {
  std::uint64_t target = 0;  // name hash of the monitored member
  std::uint64_t from = 0;    // name hash of the observer
  friend bool operator==(const LivenessHello&, const LivenessHello&) = default;

  static constexpr const char* label = "liveness";
  static void fields(auto& self, auto&& field) {
    field("target", self.target);
    field("from", self.from);
  }
};

// Writes the type byte and the whole message. The caller must check out.ok().
inline void encode(const LivenessHello& message, Writer& out) {
  out.u8(liveness_message_type);
  write_fields(message, out);
}

}  // namespace starling
