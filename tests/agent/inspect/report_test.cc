#include "agent/inspect/report.h"

#include <gtest/gtest.h>

#include "tests/agent/inspect/fixtures.h"

namespace starling::agent::inspect {
namespace {

TEST(InspectReport, RefutationWinsAndOtherViewsAreNamed) {
  const Report report = report_of({Table{{"web", record_in(MemberState::dead, 1)}},
                                   Table{{"web", record_in(MemberState::alive, 2)}}, Table{},
                                   Table{{"web", record_in(MemberState::alive, 1, "old")}}});
  EXPECT_EQ(report.count(MemberState::alive), 1U);
  EXPECT_EQ(report.problems().at(0).detail,
            "alive at B; different metadata at D; failed at A; not listed at C");
}

TEST(InspectReport, ReapedMemberIsNoDisagreement) {
  EXPECT_TRUE(
      report_of({Table{{"web", record_in(MemberState::dead)}}, Table{{"web", Record{}}}, Table{}})
          .problems()
          .empty());
}

TEST(InspectReport, MemberListedOnlyByNameKeepsItsAddress) {
  Report report = report_of({Table{{"web", record_in(MemberState::alive)}}});
  report.set_views({View{"A", Table{{"web", Record{}}}}});
  EXPECT_EQ(report.members.at("web"), record_in(MemberState::dead));
}

TEST(InspectReport, UnreadableViewsKeepTheMembers) {
  Report report = report_of({Table{{"web", record_in(MemberState::alive)}}});
  report.set_views({View{.address = "A", .error = "refused"}});
  EXPECT_EQ(report.members.size(), 1U);
  EXPECT_EQ(report.problems(), std::vector({Problem{"view", "A", "refused"}}));
}

}  // namespace
}  // namespace starling::agent::inspect
