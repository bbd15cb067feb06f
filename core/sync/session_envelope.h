// The envelopes of a stream session's request and response; see protocol/envelope. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Encodes the stream envelope of a `message` of at most 2 KiB into `buffer`. Returns an empty span
// if it does not fit.
Bytes encode_envelope(SyncState& sync, const Session& session, Bytes message, MutableBytes buffer);

// Encodes an ack or an error into Session::small. Returns an empty span if it does not fit.
template <class Message>
Bytes encode_small_message(SyncState& sync, Session& session, const Message& message) {
  std::array<std::byte, 2048> plain;
  Writer out(plain);
  encode(message, out);
  if (!out.ok()) return {};
  return encode_envelope(sync, session, out.written(), session.small);
}

// Passes Session::outgoing to the shard's OutboundStream.
void begin_envelope(SyncState& sync, Session& session);

// Learns the peer's envelope. Call once, when its message is complete or rejected.
void witness_session(SyncState& sync, Instant now, const Session& session);

}  // namespace starling
