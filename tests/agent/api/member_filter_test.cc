#include "agent/api/member_filter.h"

#include <gtest/gtest.h>

#include "node/member/mirror/tag_sets.h"

namespace starling::agent {
namespace {

const std::string web = encode_tags({{"role", "web"}});

MemberView view_named(std::string_view name) {
  return {.name = name, .endpoint = {}, .status = MemberStatus::alive, .versions = {}, .tags = web};
}

bool matches(const MembersFilteredRequest& request, const MemberView& view) {
  auto filter = MemberFilter::from(request);
  EXPECT_TRUE(filter);
  return filter && filter->matches(view);
}

TEST(MemberFilter, AnchoredWithoutAGroup) {
  EXPECT_TRUE(matches({.name = "a", .status = "", .tags = {}}, view_named("a")));
  EXPECT_FALSE(matches({.name = "a", .status = "", .tags = {}}, view_named("ab")));
  // ^a|b$
  EXPECT_TRUE(matches({.name = "a|b", .status = "", .tags = {}}, view_named("ax")));
  EXPECT_TRUE(matches({.name = "a|b", .status = "", .tags = {}}, view_named("xb")));
}

TEST(MemberFilter, EverythingMustMatch) {
  EXPECT_TRUE(matches({.name = "", .status = "alive", .tags = {{"role", "w.*"}}}, view_named("a")));
  EXPECT_FALSE(
      matches({.name = "", .status = "failed", .tags = {{"role", "w.*"}}}, view_named("a")));
  EXPECT_FALSE(matches({.name = "", .status = "", .tags = {{"role", "w"}}}, view_named("a")));
}

TEST(MemberFilter, EmptyTagExpressionMatchesOnlyAbsentTag) {
  EXPECT_FALSE(matches({.name = "", .status = "", .tags = {{"role", ""}}}, view_named("a")));
  EXPECT_TRUE(matches({.name = "", .status = "", .tags = {{"dc", ""}}}, view_named("a")));
}

// Cached tag sets are not decoded again, and cache collisions do not confuse them.
TEST(MemberFilter, MatchesCorrectlyWithMoreTagSetsThanCacheSlots) {
  std::vector<std::string> tags;
  for (int i = 0; i < 2000; ++i) tags.push_back(encode_tags({{"n", std::to_string(i)}}));
  auto filter = MemberFilter::from({.name = "", .status = "", .tags = {{"n", "[0-9]*7"}}});
  ASSERT_TRUE(filter);
  for (int round = 0; round < 3; ++round) {
    for (std::size_t i = 0; i < tags.size(); ++i) {
      MemberView view = view_named("a");
      view.tags = tags[i];
      EXPECT_EQ(filter->matches(view), i % 10 == 7) << i;
    }
  }
}

TEST(MemberFilter, HundredsOfNamesFitAndHundredsOfLargeExpressionsDoNot) {
  MembersFilteredRequest names, large;
  for (int i = 0; i < 300; ++i) {
    names.name += "web-" + std::to_string(1'000 + 7 * i) + ".example.org|";
    large.tags[std::to_string(i)] = "a{999}";
  }
  EXPECT_TRUE(MemberFilter::from(names));
  EXPECT_FALSE(MemberFilter::from(large));
}

TEST(MemberFilter, RejectsInvalidExpressions) {
  EXPECT_FALSE(MemberFilter::from({.name = "((", .status = "", .tags = {}}));
  EXPECT_FALSE(MemberFilter::from({.name = "", .status = "[", .tags = {}}));
  EXPECT_FALSE(MemberFilter::from({.name = "", .status = "", .tags = {{"a", "a**"}}}));
  EXPECT_FALSE(MemberFilter::from({.name = "(x{1000}){1000}", .status = "", .tags = {}}));
}

}  // namespace
}  // namespace starling::agent
