// What the container we run in may use, where that is less than the machine has.
//
// Reads the control groups, version 2 or 1, of this process and everything above it: the least of
// them counts. A free function, any thread; a few small files are read.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace starling::agent {

struct ContainerLimits {
  std::optional<double> cpus;  // processors' worth of time; 1.5 is one and a half
  std::optional<std::uint64_t>
      free_memory;  // bytes that we may still take; file caches count as free
};

struct ContainerPaths {
  std::string membership = "/proc/self/cgroup";
  std::string groups = "/sys/fs/cgroup";
};
ContainerLimits container_limits(const ContainerPaths& paths = {});

// Shards or threads that make sense on `cores` cores: no more than there is time for, at least one.
unsigned worth_of(unsigned cores, const ContainerLimits& limits);

// Bytes free for a new program, on the machine and in the container; 0 when neither is known.
std::uint64_t memory_available();

}  // namespace starling::agent
