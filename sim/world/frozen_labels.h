// Strings that are inputs to the simulation. Changing one changes the cluster or the trace hash
// that every seed produces, so they keep their spelling when the terms around them are renamed.
#pragma once

#include <string_view>

namespace starling::sim {

// Seeds the random stream that decides whether a node is a Serf peer.
inline constexpr std::string_view serf_peer_label = "stranger";
// A name that no node has. A node that lists it has accepted a forged message.
inline constexpr std::string_view forged_name = "stranger";

}  // namespace starling::sim
