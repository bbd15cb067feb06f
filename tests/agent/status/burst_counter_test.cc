#include "agent/status/burst_counter.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

struct BurstCounterFixture {
  EventLoop loop;
  std::map<std::string, std::uint64_t> sums;
  BurstCounter counter{loop, 2, [this](std::string_view name, std::uint64_t count) {
                         sums[std::string(name)] += count;
                       }};
};

TEST(BurstCounter, OccurrencesBeyondTheSinglesAreSummedByName) {
  BurstCounterFixture f;
  std::string singles;
  for (const char* name : {"a", "b", "a", "a", "b", "a"}) {
    if (f.counter.add(name)) singles += name;
  }
  EXPECT_EQ(singles, "ab");
  while (f.sums.empty()) f.loop.run_once(BurstCounter::period);
  EXPECT_EQ(f.sums, (std::map<std::string, std::uint64_t>{{"a", 3}, {"b", 1}}));
  EXPECT_TRUE(f.counter.add("a"));
}

TEST(BurstCounter, NamesBeyondTheBoundAreSummedUnderTheEmptyName) {
  BurstCounterFixture f;
  for (std::size_t i = 0; i < BurstCounter::names_max + 12; ++i) f.counter.add(std::to_string(i));
  f.counter.flush();
  EXPECT_EQ(f.sums.size(), BurstCounter::names_max + 1);
  EXPECT_EQ(f.sums[""], 10U);
}

}  // namespace
}  // namespace starling::agent
