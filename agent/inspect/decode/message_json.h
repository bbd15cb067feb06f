// Converts memberlist messages to JSON after the envelope has been decoded. Any thread.
//
// protocol/memberlist section 6. Keys are the wire field names; "type" is the protocol's name.
#pragma once

#include "agent/inspect/decode/values.h"

namespace starling::agent::decode {

// The decodable part of a message, and the error that stopped decoding.
struct DescribedMessage {
  Json json;
  std::optional<WireError> fault;
  std::size_t surplus_bytes = 0;  // bytes after the message
};

// Decodes a datagram message: types 0 to 5, 8 and 11, and starling's 83 (digest sync) and 84
// (extension), which are summarized as header and counts. `message` starts with its type byte.
DescribedMessage datagram_message_json(Bytes message);
// Decodes a stream message: ping, ack, push/pull, user, err or liveness. Error offsets in a
// push/pull count from the byte after its type.
DescribedMessage stream_message_json(Bytes message);

}  // namespace starling::agent::decode
