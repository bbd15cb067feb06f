#include "agent/discovery/case_index.h"

#include <gtest/gtest.h>

#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

TEST(CaseIndex, TracksMixedCaseNames) {
  SomeMembers members;
  members.put("DB1", {});
  const CaseIndex names(members.mirror);
  members.put("Db1", {});
  members.put("db2", {});
  EXPECT_EQ(names.find("db1").value().name, "DB1");
  EXPECT_FALSE(names.find("db2")) << "lower-case names are found through the mirror";
  EXPECT_FALSE(names.find("db"));
  members.reap("DB1");
  EXPECT_EQ(names.find("db1").value().name, "Db1");
  members.reap("Db1");
  EXPECT_FALSE(names.find("db1"));
}

}  // namespace
}  // namespace starling::agent
