// Runs one scenario step on a bootstrapped swarm: applies the step, waits for the expected outcome
// and evaluates it.
//
// The time bounds derive from the protocol; see Bounds and docs/reference/swarm-json.md.
#pragma once

#include "agent/swarm/controller.h"

namespace starling::agent::swarm {

StepResult run_step(SwarmController& controller, const ScenarioStep& step);

}  // namespace starling::agent::swarm
