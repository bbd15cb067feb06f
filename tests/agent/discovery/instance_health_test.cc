#include "agent/discovery/instance_health.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct CheckedInstance {
  explicit CheckedInstance(std::vector<CheckSpec> checks = {{}})
      : health({{.name = "web"}, std::move(checks)}) {}
  // Records one result for each letter: passing, warning or critical. Returns the state.
  std::string after(std::string_view results, std::size_t check = 0) {
    for (const char letter : results) {
      health.record(check, static_cast<CheckStatus>(std::string_view("pwc").find(letter)), "why");
      due = health.advance(now);
    }
    return health.state();
  }

  InstanceHealth health;
  Instant now{}, due{};
};

TEST(InstanceHealth, RemovalIsImmediateAndOnlyARepeatedReturnWaits) {
  CheckedInstance web;
  EXPECT_EQ(web.after(""), "down");
  EXPECT_EQ(web.after("cpcp"), "");
  EXPECT_EQ(web.after("c"), "down why");
  EXPECT_EQ(web.after("p"), "down why");
  ASSERT_EQ(web.due, web.now + 10s);
  web.health.advance(web.due);
  EXPECT_EQ(web.health.state(), "");
}

TEST(InstanceHealth, RandomResultsNeverHideAFailureAndCauseBoundedGossip) {
  CheckedInstance web;
  Rng rng(1);
  int changes = 0;
  for (std::string state; web.now < Instant(1000s); web.now += 100ms) {
    const std::string result(1, "pwc"[rng.below(3)]);
    const std::string before = std::exchange(state, web.after(result));
    changes += before != state ? 1 : 0;
    ASSERT_TRUE(result != "c" || !is_available_state(state));
  }
  EXPECT_GT(changes, 100);
  EXPECT_LE(changes, 303);
}

TEST(InstanceHealth, WorstCheckDecides) {
  CheckedInstance web({{.id = "a"}, {.id = "b"}});
  EXPECT_EQ(web.after("p"), "down");
  EXPECT_EQ(web.after("w", 1), "warning why");
  EXPECT_EQ(web.after("c"), "down why");
}

TEST(InstanceHealth, ThresholdsCountConsecutiveResultsAfterTheFirst) {
  CheckedInstance web(
      {{.success_before_passing = 2, .failures_before_warning = 2, .failures_before_critical = 3}});
  EXPECT_EQ(web.after("pcpc"), "");
  EXPECT_EQ(web.after("c"), "warning why");
  EXPECT_EQ(web.after("cpccp"), "down why");
  EXPECT_EQ(web.after("p"), "");
}

TEST(InstanceHealth, ReloadKeepsKnownChecksAndStartsNewOnesAsCritical) {
  CheckedInstance web({{.id = "a"}});
  web.after("p");
  web.health.redefine({{.name = "web"}, {{.interval = 1s, .id = "a"}}});
  web.health.advance(web.now);
  EXPECT_EQ(web.health.state(), "");
  web.health.redefine({{.name = "web"}, {{.id = "a"}, {.id = "b"}}});
  EXPECT_EQ(web.after("p"), "down");
}

}  // namespace
}  // namespace starling::agent
