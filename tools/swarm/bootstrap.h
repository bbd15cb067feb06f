// Bootstrap: brings every engine from a table of its own members to a table of all members.
//
// First, each engine adds the members that it hosts. Then the engines run push/pull exchanges in a
// hypercube pattern: in round r, engines whose indexes differ in bit r exchange their tables, all
// pairs in parallel. With E engines, each row has reached each engine once after log2(E) rounds.
//
// A table can remain incomplete if an exchange fails, or if E is not a power of two and the engine
// had no partner. Such engines then exchange with the engines that have the fullest tables.
#pragma once

#include "tools/swarm/controller.h"

namespace starling::agent::swarm {

Bootstrap bootstrap(SwarmController& controller);

}  // namespace starling::agent::swarm
