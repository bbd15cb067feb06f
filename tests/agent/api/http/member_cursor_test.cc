#include "agent/api/http/member_cursor.h"

#include <gtest/gtest.h>

#include "tests/node/member/member_event.h"

namespace starling::agent {
namespace {

HttpRequest request_with_arguments(std::vector<std::pair<std::string, std::string>> arguments) {
  HttpRequest request;
  request.arguments = std::move(arguments);
  return request;
}

std::string names(MemberCursor cursor) {
  std::string all;
  const auto add = [&](const MemberView& member) {
    all += (all.empty() ? "" : " ") + std::string(member.name);
    return true;
  };
  while (cursor.visit_batch(add)) {
  }
  return all;
}

TEST(MemberCursor, FiltersByNameStatusAndTags) {
  MembersMirror mirror;
  mirror.apply(joined("web-1"));
  mirror.apply(joined("db-1"));
  mirror.apply(member_event("web-2", MemberStatus::failed, MemberEventKind::failed));
  const auto chosen = [&](std::vector<std::pair<std::string, std::string>> arguments) {
    auto cursor = MemberCursor::from(request_with_arguments(std::move(arguments)), mirror);
    return cursor ? names(std::move(*cursor)) : "error: " + cursor.error();
  };
  EXPECT_EQ(chosen({}), "web-1 db-1 web-2");
  EXPECT_EQ(chosen({{"name", "web-.*"}}), "web-1 web-2");
  EXPECT_EQ(chosen({{"name", "web-.*"}, {"status", "alive"}}), "web-1");
  EXPECT_EQ(chosen({{"tag", "role=web"}, {"from", "1"}}), "db-1 web-2");
  EXPECT_EQ(chosen({{"tag", "role=web"}, {"tag", "zone=x"}}), "");
  EXPECT_EQ(chosen({{"from", "4294967295"}}), "");
  EXPECT_EQ(chosen({{"name", "("}}), "error: regular expression is invalid or too large");
  EXPECT_EQ(chosen({{"tag", "role"}}), "error: invalid tag filter: expected KEY=EXPRESSION");
}

TEST(MemberCursor, VisitsAllMembersInBoundedBatches) {
  MembersMirror mirror;
  for (int i = 0; i < 5000; ++i) mirror.apply(joined("m" + std::to_string(i)));
  auto cursor = MemberCursor::from({}, mirror);
  std::size_t found = 0, batches = 1;
  while (cursor->visit_batch([&](const MemberView&) { return ++found != 0; })) {
    ++batches;
    EXPECT_LE(found, batches * MemberCursor::batch_rows);
  }
  EXPECT_EQ(found, 5000U);
  EXPECT_GE(batches, 5U);
}

}  // namespace
}  // namespace starling::agent
