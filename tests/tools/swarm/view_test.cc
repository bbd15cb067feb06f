#include "tools/swarm/view.h"

#include <gtest/gtest.h>

#include <sstream>

#include "tests/tools/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

class SwarmViewTest : public testing::Test {
 protected:
  SwarmViewTest() : plan_(make_plan(small_options("kill 3; partition 1m; leave 1"), 2)) {
    result_.engines.resize(3);
    for (Snapshot& engine : result_.engines) engine.stats.members_alive = 60;
    result_.timeline.take(Instant{} + std::chrono::hours(1), result_.engines, {});
    result_.bootstrap.converged = true;
    result_.steps.push_back(
        {.step = plan_.options.steps[0], .passed = true, .verdict = "all is well"});
    status_ = {.result = &result_,
               .elapsed = std::chrono::seconds(3'661),
               .activity = "partition 1m",
               .progress = 0.5};
  }
  SwarmPlan plan_;
  RunResult result_;
  RunStatus status_;
};

TEST_F(SwarmViewTest, PrintsResultsOnceAndThrottlesProgress) {
  std::ostringstream out;
  View view(out);
  const Instant begin = Instant{} + std::chrono::hours(1);
  for (int ms = 0; ms < 4'000; ms += 100) {
    view.show(status_, begin + std::chrono::milliseconds(ms));
  }
  EXPECT_EQ(out.str(), "01:01:01  passed kill 3: all is well\n" + progress_line(status_) + "\n");
  view.show(status_, begin + std::chrono::seconds(6));
  EXPECT_TRUE(out.str().ends_with(progress_line(status_) + "\n" + progress_line(status_) + "\n"));
}

}  // namespace
}  // namespace starling::agent::swarm
