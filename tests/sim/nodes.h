// Short names for the first three nodes of a simulated world.
#pragma once

#include "sim/world/node_id.h"

namespace starling::sim {

inline constexpr NodeId a{0}, b{1}, c{2};

}  // namespace starling::sim
