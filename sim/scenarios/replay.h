// The replay campaign: an attacker without the key records an encrypted cluster and resends the
// recording after the replay window. Used by tests and by starling_sim; single-threaded.
#pragma once

#include <cstdint>
#include <set>
#include <string>

namespace starling::sim {

struct ReplayResult {
  std::uint64_t datagrams = 0, streams = 0;  // replayed
  std::set<std::string> violations;
};

// Runs one seed. Without `freshness` the nodes use Serf's envelope, and the attack succeeds.
ReplayResult run_replay(std::uint64_t seed, bool freshness = true);

}  // namespace starling::sim
