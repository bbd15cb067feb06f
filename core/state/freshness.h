// Replay protection: selects the envelope and the nonce of each outgoing message, and checks the
// time of each incoming one. See protocol/envelope. Every function runs on the shard's thread.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

// Whether the node has a key and a wall clock, and so uses timed envelopes.
inline bool has_freshness(const ShardState& shard) {
  return shard.options.environment.wall_us != nullptr && shard.cipher.enabled();
}

// Advances the cluster clock and discards unused nonces. Call at each entry into the shard.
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

// Advances the cluster clock to the time of an authenticated envelope. Reports the envelope and
// returns false if `filter` finds it stale.
bool witness_envelope(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, const EnvelopeFilter& filter);

// Returns whether the rate limit allows one more response to a stale datagram.
bool admit_time_notice(ShardState& shard, Instant now);

// Like witness_envelope(), for a datagram with the accepted `messages`. Also learns which envelope
// the sender needs, and sends the cluster time to the source of a stale datagram.
bool witness_datagram(ShardState& shard, Instant now, const Endpoint& from,
                      const EnvelopeInfo& envelope, std::span<const Bytes> messages);

}  // namespace starling
