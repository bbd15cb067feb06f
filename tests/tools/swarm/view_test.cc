#include "tools/swarm/view.h"

#include <gtest/gtest.h>

#include <sstream>

#include "agent/base/humanize.h"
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
    status_ = {.plan = &plan_,
               .result = &result_,
               .elapsed = std::chrono::seconds(3'661),
               .activity = "partition 1m",
               .progress = 0.5,
               .activity_time = std::chrono::seconds(30),
               .bound = std::chrono::seconds(60)};
  }
  std::string page(FrameSize size, bool colored) {
    std::string text;
    for (const std::string& line : frame(status_, size, colored)) text += line + "\n";
    return text;
  }
  SwarmPlan plan_;
  RunResult result_;
  RunStatus status_;
};

TEST_F(SwarmViewTest, FrameFitsEveryTerminalSize) {
  for (const FrameSize size : {FrameSize{80, 24}, {120, 40}, {40, 10}, {1, 1}, {200, 60}}) {
    const auto lines = frame(status_, size, true);
    EXPECT_LE(lines.size(), size.rows);
    for (const std::string& line : lines) EXPECT_EQ(columns_of(line), size.columns) << line;
  }
}

TEST_F(SwarmViewTest, FrameShowsProgressAgreementAndSteps) {
  const std::string text = page({80, 24}, false);
  for (const std::string_view part :
       {"60 members", "3 engines", "01:01:01", "partition 1m", "50.0 %", "all 3 engines agree",
        "✓ kill 3", "all is well", "▸ partition 1m", "leave 1", "of at most 60.0 s"}) {
    EXPECT_NE(text.find(part), std::string::npos) << part << "\n" << text;
  }
  EXPECT_EQ(text.find('\x1b'), std::string::npos) << "color is disabled";
  EXPECT_NE(page({80, 24}, true).find("\x1b[32m"), std::string::npos);
}

TEST_F(SwarmViewTest, ShowsDisagreement) {
  result_.engines[1].stats.members_alive = 59;
  EXPECT_NE(page({80, 24}, false).find("2 views; the most common is held by 2 of 3 engines"),
            std::string::npos);
}

TEST_F(SwarmViewTest, RedrawsAtMostFiveTimesPerSecond) {
  std::ostringstream out;
  const Instant begin = Instant{} + std::chrono::hours(1);
  {
    View view(out, {.page = true, .colored = false, .descriptor = -1});
    for (int ms = 0; ms < 1'000; ms += 10) {
      view.show(status_, begin + std::chrono::milliseconds(ms));
    }
  }
  const std::string text = out.str();
  std::size_t pages = 0;
  for (std::size_t found = text.find("\x1b[H"); found != std::string::npos;
       found = text.find("\x1b[H", found + 1)) {
    ++pages;
  }
  EXPECT_EQ(pages, 5u);
  EXPECT_TRUE(text.starts_with("\x1b[?1049h"));
  EXPECT_TRUE(text.ends_with("\x1b[?1049l\x1b[?25h")) << "the terminal must be restored";
}

TEST_F(SwarmViewTest, LineModePrintsResultsOnceAndThrottlesProgress) {
  std::ostringstream out;
  View view(out, {});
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
