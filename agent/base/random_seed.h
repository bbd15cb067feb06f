// Unpredictable seeds for non-cryptographic random number generators.
#pragma once

#include <cstdint>
#include <random>

namespace starling::agent {

inline std::uint64_t random_seed() {
  std::random_device device;
  return (static_cast<std::uint64_t>(device()) << 32) | device();
}

}  // namespace starling::agent
