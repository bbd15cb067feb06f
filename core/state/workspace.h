// Workspace holds the codecs and buffers that a shard uses only during one call.
//
// Nothing in it outlives a Shard::poll() or Shard::on_stream(). Engines that run on one thread and
// have the same EnvelopeLimits can therefore share one; see Engine::create().
#pragma once

#include "core/base/arena.h"
#include "wire/envelope.h"

namespace starling {

struct Workspace {
  // Messages buffered in one poll before they are applied. One datagram can hold up to parts_max.
  static constexpr std::size_t parts_per_poll = 4096;
  static constexpr std::size_t scratch_bytes = 65'536;

  Workspace(Arena& arena, const EnvelopeLimits& limits)
      : decoder(limits, arena.bytes(EnvelopeDecoder::workspace_bytes(limits))),
        parts(arena.make_zeroed<Bytes>(parts_per_poll)),
        packet(arena.bytes(scratch_bytes)),
        user(arena.bytes(scratch_bytes)) {}
  static std::size_t footprint(const EnvelopeLimits& limits) {
    Footprint need;
    need.bytes(EnvelopeDecoder::workspace_bytes(limits));
    need.make_zeroed<Bytes>(parts_per_poll);
    need.bytes(2 * scratch_bytes);
    return need.total();
  }

  EnvelopeDecoder decoder;
  EnvelopeEncoder encoder;
  std::span<Bytes> parts;
  MutableBytes packet, user;
};

}  // namespace starling
