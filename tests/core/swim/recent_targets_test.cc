#include "core/swim/recent_targets.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

TEST(RecentTargets, KeepTruncatesToMostRecent) {
  RecentTargets recent;
  EXPECT_FALSE(recent.contains(Slot{0})) << "initially empty";
  for (std::uint32_t i = 0; i < 5; ++i) recent.add(Slot{i});
  EXPECT_EQ(recent.at(0), Slot{4});
  EXPECT_EQ(recent.at(4), Slot{0});
  recent.keep(3);
  EXPECT_EQ(recent.size(), 3u);
  EXPECT_TRUE(recent.contains(Slot{2}));
  EXPECT_FALSE(recent.contains(Slot{1}));
  recent.keep(100);
  EXPECT_EQ(recent.size(), 3u) << "a larger count restores nothing";
}

TEST(RecentTargets, RepeatedTargetMovesToFront) {
  RecentTargets recent;
  for (const std::uint32_t slot : {1, 2, 3, 2, 1, 1}) recent.add(Slot{slot});
  ASSERT_EQ(recent.size(), 3u);
  EXPECT_EQ(recent.at(0), Slot{1});
  EXPECT_EQ(recent.at(1), Slot{2});
  EXPECT_EQ(recent.at(2), Slot{3});
}

TEST(RecentTargets, OldestIsEvictedWhenFull) {
  RecentTargets recent;
  for (std::uint32_t i = 0; i < 40; ++i) recent.add(Slot{i});
  EXPECT_EQ(recent.size(), RecentTargets::slots_max);
  EXPECT_TRUE(recent.contains(Slot{39}));
  EXPECT_TRUE(recent.contains(Slot{40 - RecentTargets::slots_max}));
  EXPECT_FALSE(recent.contains(Slot{39 - RecentTargets::slots_max}));
}

}  // namespace
}  // namespace starling
