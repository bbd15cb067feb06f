#include "node/member/mirror/tag_sets.h"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace starling::member {
namespace {

TEST(TagSets, RoundTripsAsMsgpackMap) {
  for (const Tags& tags : {Tags{}, Tags{{"role", "web"}, {"dc", "east"}},
                           Tags{{"", ""}, {"k", std::string(300, 'x')}}}) {
    const std::string encoded = encode_tags(tags);
    EXPECT_EQ(decode_tags(encoded), tags);
    EXPECT_EQ(nlohmann::json::from_msgpack(encoded), nlohmann::json(tags));
  }
}

TEST(TagSets, EqualTagsAreStoredOnce) {
  TagSets sets(HashKey(1));
  TagSets::Held& first = sets.take("one");
  TagSets::Held& again = sets.take("one");
  TagSets::Held& other = sets.take("two");
  EXPECT_EQ(&first, &again);
  EXPECT_NE(&first, &other);
  EXPECT_EQ(TagSets::encoded(other), "two");
  EXPECT_EQ(sets.size(), 2U);
  sets.release(first);
  EXPECT_EQ(sets.size(), 2U);
  EXPECT_EQ(TagSets::encoded(again), "one");
  sets.release(again);
  EXPECT_EQ(sets.size(), 1U);
  sets.release(other);
  EXPECT_EQ(sets.size(), 0U);
}

TEST(TagSets, SetsAreFoundAfterGrowthAndRemovals) {
  TagSets sets(HashKey(1));
  std::vector<TagSets::Held*> held;
  for (std::size_t i = 0; i < 5000; ++i) held.push_back(&sets.take(std::to_string(i)));
  for (std::size_t i = 0; i < 5000; i += 2) sets.release(*held[i]);
  for (std::size_t i = 1; i < 5000; i += 2) ASSERT_EQ(&sets.take(std::to_string(i)), held[i]);
  EXPECT_EQ(sets.size(), 2500U);
}

}  // namespace
}  // namespace starling::member
