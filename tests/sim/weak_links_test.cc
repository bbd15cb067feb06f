#include "sim/weak_links.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(WeakLinks, WhoIsHalfThereIsOutAndStaysOut) {
  const WeakLinkReports reports =
      run_weak_links({.nodes = 40, .length = seconds(120), .within = {.within = seconds(1)}});
  EXPECT_GE(reports.weak_shown_failed, 0.8);
  // It says no twice, and then knows that it is hardly reached.
  EXPECT_LE(reports.changes_a_minute, 5);
  EXPECT_EQ(reports.healthy_failed, 0U);
}

TEST(WeakLinks, WhoComesAndGoesIsShownAsItIs) {
  const WeakLinkReports reports = run_weak_links({.nodes = 40,
                                                  .loss = 1,
                                                  .bad = seconds(20),
                                                  .length = seconds(160),
                                                  .within = {.within = seconds(1)}});
  EXPECT_GE(reports.weak_shown_failed, 0.4);
  EXPECT_LE(reports.weak_shown_failed, 0.65);
  // Three are true. It must not come back by a stream while no datagram reaches it.
  EXPECT_LE(reports.changes_a_minute, 3);
  EXPECT_EQ(reports.healthy_failed, 0U);
}

}  // namespace
}  // namespace starling::sim
