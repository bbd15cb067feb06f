// Computes the options of each engine in a swarm and estimates the total memory.
//
// Pure functions of the swarm's options.
#pragma once

#include <string>

#include "io/transport_options.h"
#include "tools/swarm/swarm_options.h"

namespace starling::agent::swarm {

// Metadata without tags: Serf's magic byte and an empty MessagePack map.
inline constexpr std::string_view no_tags = "\xff\x80";

// Returns the options of engine `index`, which starts with only its first member. `swim` and `serf`
// come from timing.h.
EngineOptions engine_options(const SwarmOptions& options, const SwimOptions& swim,
                             const SerfOptions& serf, std::uint32_t index);
io::TransportOptions transport_options(const SwarmOptions& options, const EngineOptions& engine);

// Estimates the resident (not the reserved) memory in bytes once all member tables are full.
std::uint64_t memory_needed(const SwarmOptions& options);
// Returns an error message with the estimate and the limit if the swarm does not fit into memory.
std::optional<std::string> validate_memory(const SwarmOptions& options, std::uint64_t available);

}  // namespace starling::agent::swarm
