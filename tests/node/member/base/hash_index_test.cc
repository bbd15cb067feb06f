#include "node/member/base/hash_index.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(CountedSet, RandomOperationsMatchAMap) {
  const auto colliding = [](std::size_t key) { return key / 3; };
  CountedSet<std::size_t, decltype(colliding)> set;
  std::map<std::size_t, int> counts;
  std::mt19937 random(1);
  for (std::size_t step = 0; step < 50'000; ++step) {
    const std::size_t key = random() % (1 + step / 16);
    ASSERT_EQ(set.contains(key), counts.contains(key));
    if (random() % 5 < 2) {
      ASSERT_EQ(set.add(key), ++counts[key] == 1);
    } else {
      ASSERT_EQ(set.remove(key), --counts[key] == 0);
      if (counts[key] <= 0) counts.erase(key);
    }
    ASSERT_EQ(set.size(), counts.size());
  }
}

TEST(CountedSet, GrowthHashesNoOtherKey) {
  std::size_t added = 0;
  const auto hash = [&](std::size_t key) {
    EXPECT_EQ(key, added);
    return key;
  };
  for (CountedSet<std::size_t, decltype(hash)> set(0, hash); added < 20'000; ++added)
    set.add(added);
}

}  // namespace
}  // namespace starling::member
