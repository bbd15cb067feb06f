#include "io/thread/core_map.h"

#include <gtest/gtest.h>

#include <sched.h>

#include <thread>

namespace starling::io {
namespace {

// Equivalent to `taskset -c LAST`: the map holds exactly that core.
TEST(CoreMap, ContainsOnlyCoresInThreadAffinity) {
  std::thread([] {
    cpu_set_t allowed;
    ASSERT_EQ(::sched_getaffinity(0, sizeof allowed, &allowed), 0);
    int last = 0;
    for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu) {
      if (CPU_ISSET(cpu, &allowed)) last = cpu;
    }
    EXPECT_GE(CoreMap().count(), 1u);
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(last, &one);
    if (::sched_setaffinity(0, sizeof one, &one) != 0) return;  // not permitted here
    const CoreMap map;
    EXPECT_EQ(map.count(), 1u);
    ASSERT_NE(map.at(0), nullptr);
    EXPECT_TRUE(hwloc_bitmap_isset(map.at(0)->cpuset, static_cast<unsigned>(last)));
    EXPECT_EQ(map.at(1), nullptr);
  }).join();
}

TEST(CoreMap, ListsTheCoresOfANumaNodeFirst) {
  ::setenv("HWLOC_SYNTHETIC", "numa:2 core:2 pu:2", 1);
  const CoreMap map;
  ::unsetenv("HWLOC_SYNTHETIC");
  EXPECT_EQ(map.nearest_first(1), (std::vector<unsigned>{2, 3, 0, 1}));
  EXPECT_EQ(map.nearest_first(7), (std::vector<unsigned>{0, 1, 2, 3}));
  EXPECT_EQ(map.nearest_first(std::nullopt), map.nearest_first(0));
}

}  // namespace
}  // namespace starling::io
