// TimedNode: a LoneNode with a key and a wall clock that equals its monotonic clock.
#pragma once

#include "tests/support/lone_node.h"

namespace starling::test {

class TimedNode : public LoneNode {
 public:
  explicit TimedNode(bool serf_envelope = true) : LoneNode(timed_options(serf_envelope)) {}

  // Returns `message` as a datagram or a stream frame that was sent `age_s` seconds ago.
  ByteVector sealed(const auto& message, EnvelopeKind kind, std::int64_t age_s = 0,
                    bool stream = false) {
    ByteVector plain(512), out(1024);
    Writer writer(plain);
    if constexpr (std::is_same_v<decltype(message), const TimeMessage&>) {
      encode({}, message, writer);
    } else {
      encode(message, writer);
    }
    const auto time = now().time_since_epoch() / std::chrono::seconds(1) - age_s;
    const Sealing sealing(Nonce{}, kind, {EnvelopeTime{static_cast<std::uint32_t>(time)}});
    const auto encoder = std::make_unique<EnvelopeEncoder>();
    out.resize(stream ? encoder->stream(writer.written(), false, 0, {}, peer_, sealing, {}, out)
                      : encoder->datagram(writer.written(), false, {}, peer_, sealing, out));
    return out;
  }
  EnvelopeInfo envelope_of(Bytes bytes, bool stream = false) {
    const std::size_t header = stream ? FrameHeader::size : 0;
    ByteVector plain(bytes.size());
    EnvelopeInfo info;
    CHECK(peer_.open(bytes.subspan(header), bytes.first(header), plain, &info).has_value());
    return info;
  }

 private:
  static EngineOptions timed_options(bool serf_envelope) {
    EngineOptions options = options_named("me");
    CHECK(options.keyring.add(*AesKey::from(ByteVector(16))).has_value());
    options.serf_envelope = serf_envelope;
    options.environment.wall_us = [](void*, Instant at) {
      return static_cast<std::uint64_t>(at.time_since_epoch().count() / 1000);
    };
    return options;
  }

  Cipher peer_{options().keyring};
};

}  // namespace starling::test
