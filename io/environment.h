// The operating system's wall clock and entropy source, for EngineOptions::environment.
#pragma once

#include <sys/random.h>

#include <chrono>

#include "core/api/environment.h"

namespace starling::io {

// The functions are thread-safe. Linux 5.18 and later reseed getrandom() when the hypervisor
// reports a new VM generation id.
inline Environment system_environment() {
  Environment environment;
  environment.wall_us = [](void*, Instant) {
    const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(since_1970 / std::chrono::microseconds(1));
  };
  environment.entropy = [](Entropy& out) {
    return ::getrandom(out.data(), out.size(), GRND_NONBLOCK) == std::ssize(out);
  };
  return environment;
}

}  // namespace starling::io
