#include "core/sync/session_envelope.h"

#include "core/state/freshness.h"

namespace starling {

namespace {

EnvelopeKind envelope_of(const ShardState& shard, const Session& session) {
  if (session.kind == Session::Kind::inbound) {
    const bool timed = has_freshness(shard) && session.inbound.envelope().has_time();
    return timed ? EnvelopeKind::timed : contact_envelope(shard);
  }
  // The probe before a fallback ping may have failed because a Serf peer got the wrong envelope.
  if (session.dial.join || session.kind == Session::Kind::ping) return contact_envelope(shard);
  return stream_envelope(shard, session.peer);
}

}  // namespace

Bytes encode_envelope(SyncState& sync, const Session& session, Bytes message, MutableBytes buffer) {
  ShardState& shard = sync.shard;
  const bool dialed = session.kind != Session::Kind::inbound;
  std::array<std::byte, LzwEncoder::bound(sizeof session.ping_text)> compressed;
  const std::size_t bytes = shard.envelope_encoder.stream(
      message, dialed, shard.options.capacity.stream_compress_bytes_max, shard.policy, shard.cipher,
      next_sealing(shard, envelope_of(shard, session)), compressed, buffer);
  return Bytes(buffer).first(bytes);
}

void begin_envelope(SyncState& sync, Session& session) {
  ShardState& shard = sync.shard;
  // An application's message may be incompressible, and LZW takes milliseconds per megabyte.
  const bool compresses = session.kind != Session::Kind::message;
  sync.sessions.encoder().envelope.begin(
      session.outgoing,
      {.with_label = session.kind != Session::Kind::inbound,
       .compress_bytes_max = compresses ? shard.options.capacity.stream_compress_bytes_max : 0,
       .sealing = next_sealing(shard, envelope_of(shard, session))});
}

void witness_session(SyncState& sync, Instant now, const Session& session) {
  const EnvelopeInfo& envelope = session.inbound.envelope();
  if (!witness_envelope(sync.shard, now, session.peer, envelope, session.is_stale())) return;
  // The source port of an accepted stream is not the peer's gossip port.
  if (session.kind == Session::Kind::inbound || envelope.kind == EnvelopeKind::plain) return;
  learn_envelope(sync.shard, session.peer,
                 envelope.has_time() ? ability_timed_envelope : std::uint8_t{0});
}

}  // namespace starling
