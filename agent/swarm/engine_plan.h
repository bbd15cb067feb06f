// The plan of a swarm's engines: the options of each, and the memory that all of them will take.
//
// Pure functions of the swarm's options.
#pragma once

#include <string>

#include "agent/swarm/swarm_options.h"
#include "io/transport_options.h"

namespace starling::agent::swarm {

// Metadata without tags: a marker and an empty map.
inline constexpr std::string_view no_tags = "\xff\x80";

// `swim` and `serf` as Timing has made them. Engine `index` has its first member only.
EngineOptions engine_options(const SwarmOptions& options, const SwimOptions& swim,
                             const SerfOptions& serf, std::uint32_t index);
io::TransportOptions transport_options(const SwarmOptions& options, const EngineOptions& engine);

// Memory that the swarm will really use once everybody knows everybody, not what it reserves.
std::uint64_t memory_needed(const SwarmOptions& options);
// A sentence with all numbers when the swarm will not fit.
std::optional<std::string> memory_problem(const SwarmOptions& options, std::uint64_t available);

}  // namespace starling::agent::swarm
