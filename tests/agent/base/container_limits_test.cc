#include "agent/base/container_limits.h"

#include <gtest/gtest.h>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

struct ContainerFixture {
  test::TemporaryDirectory directory;
  void write(const std::string& name, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(directory.path(name)).parent_path());
    directory.write(name, text);
  }
  ContainerLimits limits() {
    return container_limits(
        {.membership = directory.path("self"), .groups = directory.path("groups")});
  }
};

TEST(ContainerLimits, UsesLowestLimitOfAllAncestors) {
  ContainerFixture f;
  f.write("self", "0::/slice/pod\n");
  f.write("groups/slice/pod/cpu.max", "max 100000\n");
  f.write("groups/slice/cpu.max", "150000 100000\n");
  f.write("groups/slice/pod/memory.max", "max\n");
  f.write("groups/slice/memory.max", "1000000\n");
  f.write("groups/slice/memory.current", "900000\n");
  f.write("groups/slice/memory.stat", "anon 600000\ninactive_file 300000\n");
  EXPECT_EQ(f.limits().cpus, 1.5);
  EXPECT_EQ(f.limits().free_memory, 400'000U);
}

TEST(ContainerLimits, ReadsCgroupV1) {
  ContainerFixture f;
  f.write("self", "4:memory:/a\n3:cpu,cpuacct:/a\n0::/\n");
  f.write("groups/cpu/a/cpu.cfs_quota_us", "50000\n");
  f.write("groups/cpu/a/cpu.cfs_period_us", "100000\n");
  f.write("groups/cpu/cpu.cfs_quota_us", "-1\n");
  f.write("groups/cpu/cpu.cfs_period_us", "100000\n");
  f.write("groups/memory/memory.limit_in_bytes", "9223372036854771712\n");
  f.write("groups/memory/memory.usage_in_bytes", "5\n");
  f.write("groups/memory/a/memory.limit_in_bytes", "70000\n");
  f.write("groups/memory/a/memory.usage_in_bytes", "20000\n");
  EXPECT_EQ(f.limits().cpus, 0.5);
  EXPECT_EQ(f.limits().free_memory, 50'000U);
}

// A container sees its own cgroup as the root, but /proc/self/cgroup may show the host's path.
TEST(ContainerLimits, FallsBackToRootForHostPath) {
  ContainerFixture f;
  f.write("self", "0::/docker/123\n");
  f.write("groups/cpu.max", "200000 100000\n");
  EXPECT_EQ(f.limits().cpus, 2.0);
  EXPECT_EQ(f.limits().free_memory, std::nullopt);
  EXPECT_EQ(ContainerFixture().limits().cpus, std::nullopt);
}

TEST(ContainerLimits, UsableCoresAreCappedByQuota) {
  EXPECT_EQ(worth_of(8, {}), 8U);
  EXPECT_EQ(worth_of(8, {.cpus = 1.5}), 2U);
  EXPECT_EQ(worth_of(8, {.cpus = 0.1}), 1U);
  EXPECT_EQ(worth_of(8, {.cpus = 64.0}), 8U);
}

TEST(ContainerLimits, ReportsAvailableMemory) {
  EXPECT_GT(memory_available(), 0u);
}

}  // namespace
}  // namespace starling::agent
