// Performing an act on a swarm that has formed: do it, wait for what must follow, judge.
//
// What must follow and by when comes from the protocol, see Bounds; docs/reference/swarm-json.md
// lists it.
#pragma once

#include "agent/swarm/controller.h"

namespace starling::agent::swarm {

StepResult perform(SwarmController& stage, const ScenarioStep& act);

}  // namespace starling::agent::swarm
