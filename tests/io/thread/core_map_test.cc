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

}  // namespace
}  // namespace starling::io
