// The CPU and memory limits of this process's container.
//
// Reads the process's cgroup (v2 or v1) and all its ancestors; the lowest limit applies.
// Thread-safe. Each call reads a few small files.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace starling::agent {

struct ContainerLimits {
  std::optional<double> cpus;                // CPU quota, in CPUs; may be fractional
  std::optional<std::uint64_t> free_memory;  // bytes still available; file caches count as free
};

struct ContainerPaths {
  std::string membership = "/proc/self/cgroup";
  std::string groups = "/sys/fs/cgroup";
};
ContainerLimits container_limits(const ContainerPaths& paths = {});

// Returns how many shards or threads to run: `cores`, capped by the CPU quota, and at least 1.
unsigned worth_of(unsigned cores, const ContainerLimits& limits);

// Returns the available memory in bytes: the lower of the host's and the container's value, or 0 if
// neither is known.
std::uint64_t memory_available();

}  // namespace starling::agent
