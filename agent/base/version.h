// The program version.
#pragma once

#include <string_view>

namespace starling::agent {

inline constexpr std::string_view program_version = STARLING_VERSION;

}  // namespace starling::agent
