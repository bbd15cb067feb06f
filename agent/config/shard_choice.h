// Parses the values of `-shards` and `-wait`. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/time.h"
#include "io/transport_options.h"

namespace starling::agent {

// Parses "auto" (one shard per core) or a number from 1 to shards_max. Returns nullopt otherwise.
std::optional<std::uint32_t> shard_count(std::string_view text, unsigned cores);

// Returns how long an idle shard spins (RunOptions::spin) for "block", "adaptive" or "busy".
// "auto" is "busy" for DPDK, whose packets cannot end a sleep, and otherwise "block".
std::optional<Duration> wait_mode_from(std::string_view text, io::TransportChoice transport);

}  // namespace starling::agent
