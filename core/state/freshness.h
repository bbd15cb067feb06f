// Replay protection: selects the envelope and the nonce of each outgoing message, and checks the
// time of each incoming one. See protocol/envelope. Every function runs on the shard's thread.
#pragma once

#include "core/state/shard_state.h"
#include "core/state/time_messages.h"

namespace starling {

// Whether the node has a key and a wall clock, and so uses timed envelopes.
inline bool has_freshness(const ShardState& shard) {
  return shard.options.environment.wall_us != nullptr && shard.cipher.enabled();
}

// Reads the cluster time and discards unused nonces. Call at each entry into the shard.
void begin_freshness(ShardState& shard, Instant now);

// Returns the envelope for a datagram.
EnvelopeKind datagram_envelope(const ShardState& shard, const Endpoint& to);
// Returns the envelope for a stream or a bare ping, which have space for a contact trailer.
EnvelopeKind stream_envelope(const ShardState& shard, const Endpoint& to);
// Like stream_envelope(), for a receiver that may be a Serf peer whatever this node knows of it.
EnvelopeKind contact_envelope(const ShardState& shard);

// Returns a new nonce and the current subkey for one message.
Sealing next_sealing(ShardState& shard, EnvelopeKind kind);

// Records which envelope the member at `at` needs, given its Versions::abilities.
void learn_envelope(ShardState& shard, const Endpoint& at, std::uint8_t abilities);
// Like learn_envelope(), from the member's row.
void learn_member_envelope(ShardState& shard, Slot slot);
// Reverses that. Call before the row loses its address.
void forget_member_envelope(ShardState& shard, Slot slot);

// Returns the envelopes to accept from a stream that has been open for `open`.
EnvelopeFilter stream_filter(const ShardState& shard, Instant now, Duration open);

// Counts an authenticated envelope. Reports it and returns false if it is `stale`.
bool witness_envelope(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, bool stale);

// Like witness_envelope(), for a datagram with `messages`. Asks the source for its time if that
// differs. A TimeMessage is never stale.
bool witness_datagram(ShardState& shard, Instant now, const TimePeer& from,
                      const EnvelopeInfo& envelope, std::span<const Bytes> messages);

}  // namespace starling
