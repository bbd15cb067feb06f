#include "agent/config/event_rules.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace starling::agent {
namespace {

TEST(EventRules, FirstMatchWins) {
  const std::vector<std::string> lines{"alarm-test=count", "alarm-*=hops", "metrics=decay:0.8",
                                       "a=b=saturate:4"};
  const auto kind = [&](std::string_view name) { return to_text(rule_for_event(lines, name)); };
  EXPECT_EQ(kind("alarm-test"), "count");
  EXPECT_EQ(kind("alarm-fire"), "hops");
  EXPECT_EQ(kind("metrics"), "decay:0.8");
  EXPECT_EQ(kind("metrics2"), "auto");
  EXPECT_EQ(kind("a=b"), "saturate:4");
  EXPECT_EQ(to_text(rule_for_event({}, "deploy")), "auto");
}

TEST(EventRules, ReportsInvalidEntries) {
  EXPECT_EQ(parse_event_rule("alarm").error(), "event_gossip must be EVENT=RULE, not alarm");
  EXPECT_EQ(parse_event_rule("=hops").error(), "event_gossip must be EVENT=RULE, not =hops");
  EXPECT_TRUE(parse_event_rule("alarm=hop")
                  .error()
                  .starts_with(
                      "event_gossip for alarm: Unknown gossip rule: hop. It must be auto, count,"));
  EXPECT_EQ(parse_event_rule("*-alarm=hops").error(),
            "event_gossip for *-alarm: * is only allowed at the end");
  EXPECT_FALSE(parse_event_rule("a**=hops"));
  EXPECT_TRUE(parse_event_rule("*=hops"));
  EXPECT_TRUE(parse_gossip("hops:7,33")
                  .error()
                  .ends_with("CHANCE must be 0.01 to 0.93, other limits 1 to 64, and the fan-out 1 "
                             "to 32; auto and count take no number"));
  for (const char* rule : {"decay:0.99", "hops:65", "hops:", "auto:3", "count:1"}) {
    EXPECT_TRUE(parse_gossip(rule).error().starts_with("Invalid number in gossip rule " +
                                                       std::string(rule) + ": CHANCE must be"))
        << rule;
  }
}

}  // namespace
}  // namespace starling::agent
