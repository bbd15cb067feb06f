#include "sim/weak_links.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(WeakLinks, LossyMemberStaysFailed) {
  const WeakLinkReports reports =
      run_weak_links({.nodes = 40, .length = seconds(120), .within = {.within = seconds(1)}});
  EXPECT_GE(reports.weak_shown_failed, 0.8);
  // The member refutes twice, then flap damping finds that it is barely reachable.
  EXPECT_LE(reports.changes_per_minute, 5);
  EXPECT_EQ(reports.healthy_failed, 0U);
}

TEST(WeakLinks, IntermittentMemberIsReportedWithoutExtraFlaps) {
  const WeakLinkReports reports = run_weak_links({.nodes = 40,
                                                  .loss = 1,
                                                  .bad = seconds(20),
                                                  .length = seconds(160),
                                                  .within = {.within = seconds(1)}});
  EXPECT_GE(reports.weak_shown_failed, 0.4);
  EXPECT_LE(reports.weak_shown_failed, 0.65);
  // There are three real changes per minute. The member must not rejoin over a stream while it
  // receives no datagrams.
  EXPECT_LE(reports.changes_per_minute, 3);
  EXPECT_EQ(reports.healthy_failed, 0U);
}

}  // namespace
}  // namespace starling::sim
