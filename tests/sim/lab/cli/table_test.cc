#include "sim/lab/cli/table.h"

#include <gtest/gtest.h>

#include "agent/base/humanize.h"

namespace starling::agent::lab {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

Series series(StopKind kind, Duration p999, double bytes) {
  Series made{.experiment = {.rule = {.kind = kind}, .loss = 0.01},
              .runs = std::vector<RunStats>(20)};
  for (RunStats& run : made.runs) {
    run = {.eligible = 1'000,
           .reached = 1'000,
           .p50 = p999 / 2,
           .p999 = p999,
           .last = p999 * 2,
           .copies = 1.01,
           .bytes = bytes};
  }
  return made;
}

LabOptions options() {
  LabOptions made;
  made.rules.resize(3);
  made.losses = {0.01};
  return made;
}

const std::vector<Series> three{series(StopKind::count, milliseconds(925), 2'704),
                                series(StopKind::hops, milliseconds(1), 1'690),
                                series(StopKind::automatic, milliseconds(53), 644)};

TEST(LabTable, ShowsOneLinePerRule) {
  const std::string text = table(three, options(), false);
  EXPECT_TRUE(text.starts_with(
      "1 000 members, loss 1 %, lan, an event of 100 bytes; 20 runs, seed 1\n\n"
      "rule   reached  50 %    99.9 %  last    copies  ids  bytes  sent by each member\n"
      "count  100 %    462 ms  925 ms  1.85 s  1.01    –    2 704  ██████"))
      << text;
  EXPECT_EQ(text.find('\x1b'), std::string::npos);
}

TEST(LabTable, CheapestRuleWithinDeadlineComesFirst) {
  LabOptions custom = options();
  custom.within = milliseconds(500);
  const std::string text = table(three, custom, false);
  const std::size_t automatic = text.find("✓ auto");
  const std::size_t hops = text.find("✓ hops");
  const std::size_t count = text.find("\ncount");
  EXPECT_LT(automatic, hops);
  EXPECT_LT(hops, count);
  EXPECT_TRUE(text.ends_with("\nauto is the cheapest rule that finishes within 500 ms.\n")) << text;
  custom.within = microseconds(100);
  EXPECT_TRUE(table(three, custom, false)
                  .ends_with("\nNo rule finishes within 0.1 ms; hops is the fastest.\n"));
}

TEST(LabTable, NeverRoundsUpTo100Percent) {
  EXPECT_EQ(reached_text(0), "100 %");
  EXPECT_EQ(reached_text(0.061), "93.9 %");
  EXPECT_EQ(reached_text(0.25), "75.0 %");
  EXPECT_EQ(reached_text(0.00004), "99.9960 %");
  EXPECT_EQ(reached_text(0.0000025), "99.9997 %");
}

TEST(LabTable, RecommendsFewestMissesIfNoRuleCompletes) {
  std::vector<Series> all = three;
  for (Series& each : all) {
    const bool best = each.experiment.rule.kind == StopKind::automatic;
    for (RunStats& run : each.runs) {
      run.p999 = run.last = std::nullopt;
      run.reached = best ? 990 : 900;
    }
  }
  LabOptions custom = options();
  custom.within = milliseconds(500);
  EXPECT_TRUE(
      table(all, custom, false)
          .ends_with(
              "\nNo rule reaches 99.9 % in 95 % of the runs; auto misses the fewest members.\n"));
}

TEST(LabTable, TitleListsNonDefaultOptions) {
  LabOptions custom = options();
  custom.interval = milliseconds(50);
  custom.fanout = 5;
  EXPECT_NE(table(three, custom, false)
                .find("an event of 100 bytes, fanout 5, gossip every 50 ms; 20 runs"),
            std::string::npos);
}

TEST(LabTable, ProgressLineHasRequestedWidth) {
  const Experiment newest{.members = 1'000'000};
  const std::string line =
      progress_line({.share = 0.5, .newest = &newest}, milliseconds(1'500), 60);
  EXPECT_EQ(columns_of(line), 60u);
  EXPECT_NE(line.find("██████████            50 %  auto, 1 000 000 members"), std::string::npos)
      << line;
}

}  // namespace
}  // namespace starling::agent::lab
