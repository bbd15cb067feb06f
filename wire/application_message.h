// ApplicationMessage: a message from one member's application to another's, in a Serf cluster.
//
// It is the body of a memberlist user message, in a datagram or on a stream, and is sent only to
// starling peers. Integers are big-endian. After the type byte:
//
//   to u64                     name hash (core/base/hash.h) of the recipient
//   length u16, name           the sender
//   payload                    the remaining bytes
//
// On a stream, the recipient responds with an ack of sequence number 0, or with an error message.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

// The type byte. It shares its number space with Serf's message types.
inline constexpr std::uint8_t application_message_type = 86;
// The size of a message with an empty name and payload, including the type byte.
inline constexpr std::size_t application_header_bytes = 11;
inline constexpr std::size_t application_name_bytes_max = 1'024;

struct ApplicationMessage {
  std::uint64_t to = 0;
  std::string_view from;  // 1 to application_name_bytes_max bytes
  Bytes payload;
};

// Returns whether the body of a user message starts with application_message_type.
inline bool is_application_message(Bytes message) {
  return !message.empty() && message.front() == std::byte{application_message_type};
}
// Expects the bytes after the type byte. The views in the result point into `body`.
Decoded<ApplicationMessage> decode_application_message(Bytes body);
// Writes the type byte and the whole message. The caller must check out.ok().
void encode(const ApplicationMessage& message, Writer& out);

}  // namespace starling
