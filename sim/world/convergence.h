// Checks whether all running nodes agree on the membership.
//
// The functions read the member rows that SerfChecker builds from each node's events (protocol/serf
// section 6). They do not modify the world. An active node is one that is running and not leaving.
#pragma once

#include <optional>
#include <string>

#include "sim/world/world.h"

namespace starling::sim {

// Describes the first disagreement. Returns nullopt if every active node shows each active member
// as alive, with its current metadata and address, and no other member as alive or leaving. A
// migrating hosted member counts as a disagreement until its new node hosts it, because all nodes
// may briefly agree that it is dead.
std::optional<std::string> disagreement(const World& world);

// Returns true if there is no disagreement and no active node has a running suspicion.
bool settled(const World& world);

// Returns true if every other active node shows `subject` with this status.
bool all_show(const World& world, NodeId subject, MemberStatus status);

// Returns true if every other active node shows `subject` as left or failed, or has reaped it.
bool all_gone(const World& world, NodeId subject);

}  // namespace starling::sim
