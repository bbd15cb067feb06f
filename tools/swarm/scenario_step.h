// Runs one scenario step on a bootstrapped swarm: applies the step, waits for the expected outcome
// and evaluates it.
//
// The time bounds derive from the protocol; see Bounds and docs/reference/swarm-json.md.
#pragma once

#include "tools/swarm/controller.h"

namespace starling::agent::swarm {

StepResult run_step(SwarmController& controller, const ScenarioStep& step);

// Returns the value of the `detect` tag that members announce before a kill step.
std::string detect_tag_value(const DetectTime& time);

}  // namespace starling::agent::swarm
