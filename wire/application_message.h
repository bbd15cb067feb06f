// ApplicationMessage: a message from one member's application to another's, in a Serf cluster.
//
// It is the body of a memberlist user message, in a datagram or on a stream, and is sent only to
// starling peers.
//
// On a stream, the recipient responds with an ack of sequence number 0, or with an error message.
#pragma once

#include "wire/fields.h"

namespace starling {

// The type byte. It shares its number space with Serf's message types.
inline constexpr std::uint8_t application_message_type = 86;
inline constexpr std::size_t application_name_bytes_max = 1'024;

struct ApplicationMessage {
  std::uint64_t to = 0;  // the name hash (core/base/hash.h) of the recipient
  std::string_view from;
  Bytes payload;

  static constexpr const char* label = "application";
  static void fields(auto& self, auto&& field) {
    field("kind", application_message_type, field::Constant{});
    field("to", self.to);
    field("from", self.from, field::Sized{.min = 1, .max = application_name_bytes_max});
    field("payload", self.payload, field::Items{});
  }
};

// Returns whether the body of a user message starts with application_message_type.
inline bool is_application_message(Bytes message) {
  return !message.empty() && message.front() == std::byte{application_message_type};
}
// Returns the size of a message without its payload.
constexpr std::size_t application_header_bytes(std::size_t name_bytes) {
  return 1 + sizeof(ApplicationMessage::to) + (name_bytes < 128 ? 1 : 2) + name_bytes;
}

}  // namespace starling
