// Fits the local member's tags into the 512 bytes of metadata that the protocol allows.
//
// Space to mark every checked service instance as down is reserved. The reasons for failing checks
// use the remaining space. Pure functions.
#pragma once

#include <expected>
#include <string>

#include "agent/config/config.h"
#include "node/own_tags.h"

namespace starling::agent {

// The result omits the reasons that do not fit. `config` supplies the services and the protocol
// version. The error begins with Serf's message and adds the required size and the remedy.
std::expected<node::FittedTags, std::string> fit_tags(Tags tags, const Config& config);

}  // namespace starling::agent
