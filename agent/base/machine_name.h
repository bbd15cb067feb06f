// The hostname of this machine.
#pragma once

#include <array>
#include <string>

#include <unistd.h>

namespace starling::agent {

// Returns "localhost" if gethostname() fails.
inline std::string machine_name() {
  std::array<char, 256> name{};
  if (gethostname(name.data(), name.size() - 1) != 0) return "localhost";
  return name.data();
}

}  // namespace starling::agent
