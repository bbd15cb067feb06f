// The responder side of set reconciliation. It is stateless: each received message produces zero or
// more responses.
//
// Each response is computed from the current table, so a peer that sends false data, repeats itself
// or disappears leaves no state behind. The work per message is bounded: decoding 32 coded symbols,
// or scanning the rows of 64 buckets or of one range (about a thousand rows). The output per
// message is also bounded: about ten datagrams, or at worst one for each of 64 requested rows. The
// caller must check that the sender is authorized.
#pragma once

#include "core/digest/record_source.h"
#include "wire/sync.h"

namespace starling {

// Minimum message buffer size: the largest record plus the message header.
inline constexpr std::size_t sync_buffer_bytes_min = 900;

// Responds to a message that the initiator at `from` sent (header.from_responder is false). `space`
// is the maximum size of a response, at least sync_buffer_bytes_min.
void respond(const Endpoint& from, const SyncMessage& message, std::size_t space,
             RecordSource& source);
// Handles the part of a message that concerns this shard's rows. Another shard either received the
// message from `from` or built it on that peer's behalf. Used on both sides of an exchange.
void respond_part(const Endpoint& from, const SyncMessage& message, std::size_t space,
                  RecordSource& source);

}  // namespace starling
