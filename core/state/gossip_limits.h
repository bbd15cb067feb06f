// The limits that apply to all gossip, whichever component sends it. Part of ShardState.
#pragma once

#include <array>
#include <cstdint>

#include "core/base/token_bucket.h"
#include "wire/base/types.h"

namespace starling {

struct GossipLimits {
  TokenBucket allowance;  // budget for gossip beyond memberlist's fixed rounds
  // A peer that recently received piggybacked gossip. Indexed by a hash of its address.
  struct Piggybacked {
    Endpoint at;
    std::uint32_t times = 0;
    Instant since{};
  };
  std::array<Piggybacked, 64> piggybacked{};
  std::uint64_t refutations = 0;  // the refutation counter at the last piggyback decision
};

}  // namespace starling
