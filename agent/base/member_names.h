// Lets the agent use the names of node/member/ without qualification, as it does those of core/.
#pragma once

namespace starling::member {}

namespace starling::agent {
using namespace starling::member;
}  // namespace starling::agent
