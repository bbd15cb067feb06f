// Environment: the wall clock and the entropy source that the driver supplies to an engine.
//
// io::system_environment() returns those of the operating system. An engine reads the wall clock
// at its creation and then on shard 0, at most ten times a second. With a keyring, any shard reads
// entropy, at most once per call into it. The functions must not block or call the engine.
#pragma once

#include "core/base/keystream.h"
#include "core/base/time.h"

namespace starling {

struct Environment {
  // Returns microseconds since 1970. `now` is the instant of the poll. With nullptr, the node has
  // no cluster time, and uses only Serf's envelope, which has no replay protection.
  std::uint64_t (*wall_us)(void* context, Instant now) = nullptr;
  void* context = nullptr;  // must outlive the engine
  // Fills `out` with secret random bytes, and returns false on failure. With nullptr, nonces derive
  // from EngineOptions::entropy alone, so a fork or a clone of the process repeats them.
  bool (*entropy)(Entropy& out) = nullptr;
};

}  // namespace starling
