// Selects the connection that a full RPC or HTTP server closes to admit a new one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling::agent {

// The connections that a server has closed on its own initiative.
struct ClosedConnections {
  std::uint64_t evicted = 0;  // to admit a new connection
  std::uint64_t refused = 0;  // because the server was full and could evict no connection
  std::uint64_t revoked = 0;  // because their token was replaced
};

struct EvictableConnection {
  int socket = -1;
  IpAddress from;
  Instant idle_since;        // the bytes of an incomplete request must not advance this time
  bool last_resort = false;  // evicted only if all candidates have this flag
};

// Returns the socket of the longest-idle candidate of the source (core/base/source.h) that has the
// most candidates, so that a flood evicts its own connections. Returns nullopt without candidates.
std::optional<int> connection_to_evict(std::span<const EvictableConnection> candidates);

}  // namespace starling::agent
