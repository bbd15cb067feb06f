// Converts messages to JSON, so that tests can compare decoder output with recorded vectors.
//
//   EXPECT_EQ(describe(message, Carrier::datagram), canonical(vector["decoded"]["message"]));
// Both forms list every field. Bytes are hexadecimal, and nil, empty and missing are equivalent.
#pragma once

#include "tests/support/vectors.h"
#include "wire/push_pull.h"

namespace starling::test {

// Message types 6 and 8 have different bodies on streams and in datagrams.
enum class Carrier : std::uint8_t { datagram, stream };

// Describes a message that starts with its type byte and has no encryption, label or checksum.
// Compound and compress messages include their contents. An undecodable part becomes {"fault":
// ...}; see faulty().
nlohmann::json describe(Bytes message, Carrier carrier);

// Converts a recorded message to the form that describe() returns.
nlohmann::json canonical(const nlohmann::json& recorded);

// Whether any part of the description, at any depth, failed to decode.
bool faulty(const nlohmann::json& described);

// Decodes and re-encodes a message, including compound and compress layers. For input written by Go
// the result is identical, except that empty byte fields become nil. Returns an empty vector if a
// part fails to decode or there are too many parts.
ByteVector encode_again(Bytes message, Carrier carrier, SignedStyle style);

// Returns the content of a compress message, up to 16 MiB, or an empty vector if it is invalid.
ByteVector inflate(Bytes message);
// Wraps `inner` in a compress message.
ByteVector deflate(Bytes inner);

}  // namespace starling::test
