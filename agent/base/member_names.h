// Lets the agent use the names of member/ without qualification, as it does those of core/.
#pragma once

namespace starling::member {}

namespace starling::agent {
using namespace starling::member;
}  // namespace starling::agent
