#include "agent/base/container_limits.h"

#include <algorithm>
#include <cmath>
#include <fstream>
#include <sstream>
#include <string_view>

namespace starling::agent {
namespace {

constexpr std::size_t levels_max = 64;  // maximum cgroup nesting depth

// Returns the first number in a file, or nullopt if there is none, as for "max".
std::optional<double> number_in_file(const std::string& path) {
  std::ifstream file(path);
  double number = 0;
  if (file >> number) return number;
  return std::nullopt;
}

// Returns the value of `key` in a file of "key value" lines, or 0 if the key is absent.
double value_in(const std::string& path, std::string_view key) {
  std::ifstream file(path);
  std::string word;
  for (double value = 0; file >> word >> value;) {
    if (word == key) return value;
  }
  return 0;
}

template <class T>
void lower(std::optional<T>& minimum, T value) {
  minimum = std::min(minimum.value_or(value), value);
}

void read_cpu(const std::string& group, ContainerLimits& limits) {
  std::ifstream both(group + "/cpu.max");  // "150000 100000" or "max 100000"
  double quota = 0, period = 0;
  if (both >> quota >> period && period > 0) lower(limits.cpus, quota / period);
  const auto old_quota = number_in_file(group + "/cpu.cfs_quota_us");  // -1: none
  const auto old_period = number_in_file(group + "/cpu.cfs_period_us");
  if (old_quota && old_period && *old_quota > 0 && *old_period > 0) {
    lower(limits.cpus, *old_quota / *old_period);
  }
}

void read_memory(const std::string& group, ContainerLimits& limits) {
  struct Names {
    const char *limit, *used, *caches;
  };
  constexpr Names versions[] = {
      {"/memory.max", "/memory.current", "inactive_file"},
      {"/memory.limit_in_bytes", "/memory.usage_in_bytes", "total_inactive_file"}};
  for (const Names& names : versions) {
    const auto limit = number_in_file(group + names.limit);
    const auto used = number_in_file(group + names.used);
    constexpr double none = 1ull << 60;  // cgroup v1 reports no limit as a huge number
    if (!limit || !used || *limit >= none) continue;
    const double free = *limit - *used + value_in(group + "/memory.stat", names.caches);
    lower(limits.free_memory, static_cast<std::uint64_t>(std::clamp(free, 0.0, *limit)));
  }
}

// Reads the limits of the cgroup `group` and of its ancestors up to `root`. Inside a container,
// `group` may be a path on the host, in which case only `root` exists.
void read_upwards(const std::string& root, std::string group, ContainerLimits& limits) {
  for (std::size_t level = 0; level < levels_max; ++level) {
    read_cpu(root + group, limits);
    read_memory(root + group, limits);
    const std::size_t slash = group.rfind('/');
    if (slash == std::string::npos || group == "/") return;
    group.resize(slash);
    if (group.empty()) group.push_back('/');
  }
}

// Returns MemAvailable from /proc/meminfo in bytes, or 0 if it is missing.
std::uint64_t memory_of_machine() {
  std::ifstream file("/proc/meminfo");
  std::string word;
  while (file >> word) {
    std::uint64_t kibibytes = 0;
    if (word == "MemAvailable:" && file >> kibibytes) return kibibytes * 1024;
  }
  return 0;
}

}  // namespace

ContainerLimits container_limits(const ContainerPaths& paths) {
  ContainerLimits limits;
  std::ifstream membership(paths.membership);
  // "0::/a/b" is version 2, "4:cpu,cpuacct:/a/b" names the controllers of version 1.
  for (std::string line; std::getline(membership, line);) {
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (first == std::string::npos || second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const std::string group = line.substr(second + 1);
    if (controllers.empty()) {
      read_upwards(paths.groups, group, limits);
      continue;
    }
    std::istringstream names(controllers);
    for (std::string name; std::getline(names, name, ',');) {
      if (name == "cpu" || name == "memory") read_upwards(paths.groups + "/" + name, group, limits);
    }
  }
  return limits;
}

unsigned worth_of(unsigned cores, const ContainerLimits& limits) {
  const unsigned available = std::max(1u, cores);
  if (!limits.cpus || *limits.cpus >= available) return available;
  return std::max(1u, static_cast<unsigned>(std::ceil(*limits.cpus)));
}

std::uint64_t memory_available() {
  const std::uint64_t machine = memory_of_machine();
  const std::uint64_t container = container_limits().free_memory.value_or(machine);
  return machine == 0 ? container : std::min(machine, container);
}

}  // namespace starling::agent
