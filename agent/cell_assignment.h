// Resolves `-cell auto` to the name of a cell.
//
// The cell determines the engine's label, so the agent asks its seeds before that engine starts. It
// borrows the backbone's engine to do so. Control thread only.
#pragma once

#include "agent/host/backbone.h"

namespace starling::agent {

struct AssignmentInputs {
  const Config& config;
  Backbone& backbone;
  Endpoint bind, advertise;
  std::string earlier;   // the cell in the snapshot
  const bool& stopping;  // the event loop may set it, which ends the wait
  std::function<void(const std::string&)> warn;
};

// Returns the earlier cell, or else the choice of the first seed that responds. An agent without
// other seeds takes the first cell of its zone. So does a seed whose peers do not respond, because
// all seeds may be starting. Runs the event loop, and retries as -retry-join does.
std::expected<std::string, std::string> assigned_cell(const AssignmentInputs& inputs);

}  // namespace starling::agent
