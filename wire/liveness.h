// A tether: the first and only message of a stream that is held to learn when a process ends.
//
// Whoever watches a member (core/rounds/liveness_dial.h) dials it and sends this; then nobody says
// anything until one of the two processes ends, and its kernel closes the stream. A memberlist
// message type that Go peers do not know, so it is sent only to members that announce more than
// Go's versions (core/swim/versions.h). Integers are big-endian. After the type byte:
//
//   meant u64, from u64     hashes of two names (core/base/hash.h): who is watched, and by whom
//
// Values and pure functions.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

// Beside memberlist's own types in the first byte of a message.
inline constexpr std::uint8_t liveness_message_type = 85;
inline constexpr std::size_t liveness_hello_bytes = 16;

struct LivenessHello {
  std::uint64_t meant = 0;
  std::uint64_t from = 0;
  friend bool operator==(const LivenessHello&, const LivenessHello&) = default;
};

// Expects the bytes after the type byte.
Decoded<LivenessHello> decode_liveness_hello(Bytes body);
// Writes the type byte and all of the message. Check out.ok().
void encode(const LivenessHello& message, Writer& out);

}  // namespace starling
