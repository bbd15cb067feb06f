// What `-shards` and `-wait` mean. Pure functions of the configuration's words.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/time.h"

namespace starling::agent {

// "auto" is one shard for each of `cores`; otherwise a number from 1 to shards_max. nullopt:
// neither.
std::optional<std::uint32_t> shard_count(std::string_view text, unsigned cores);

// How long an idle shard looks before it sleeps (RunOptions::spin): "block", "adaptive" or "busy".
std::optional<Duration> wait_mode_from(std::string_view text);

}  // namespace starling::agent
