#include "agent/cli/top_view.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "agent/base/humanize.h"

namespace starling::agent::cli {
namespace {

using namespace std::chrono_literals;

Stats top_view_sample(int pings, int bytes_out) {
  return {{"agent", {{"name", "a"}}},
          {"serf",
           {{"members", "10"},
            {"failed", "2"},
            {"left", "1"},
            {"health_score", "1"},
            {"event_queue", "3"}}},
          {"starling",
           {{"probes_sent", std::to_string(pings)},
            {"bytes_out", std::to_string(bytes_out)},
            {"hosted", "4"},
            {"leaving", "1"},
            {"membership_queue", "5"},
            {"membership_queue_age_ms", "1500"},
            {"suspicions", "1"},
            {"syncs_equal", "7"},
            {"user_events", "4"},
            {"user_events_duplicate", "1"},
            {"user_events_repaired", "2"},
            {"event_ids_out", "40"},
            {"syncs_failed", "0"}}},
          {"suspicions", {{"x", "2.000 s, by b, c"}}}};
}

TEST(TopView, FrameFitsTerminalSize) {
  const TopStats top = top_stats(top_view_sample(130, 9000), top_view_sample(100, 5000), 2s);
  const auto whole = top_frame(top, {.columns = 100, .rows = 40}, false);
  std::string text;
  for (const std::string& line : whole) text += line + "\n";
  EXPECT_NE(text.find("6 alive, 1 leaving, 2 failed, 1 left"), std::string::npos) << text;
  EXPECT_NE(text.find("5 membership (1.5 s), 0 intents, 3 events (0.0 s), 0 queries"),
            std::string::npos)
      << text;
  EXPECT_NE(text.find("2.000 s, by b, c"), std::string::npos) << text;
  EXPECT_NE(text.find("4 delivered, 1.25 copies and 10.0 ids each, 2 repaired, 0 compared"),
            std::string::npos)
      << text;
  EXPECT_EQ(text.find('\x1b'), std::string::npos);
  for (const bool colored : {false, true}) {
    const auto small = top_frame(top, {.columns = 20, .rows = 6}, colored);
    EXPECT_LE(small.size(), 6u);
    for (const std::string& line : small) EXPECT_LE(columns_of(line), 20u) << line;
  }
}

TEST(TopView, ShowsMissedHeartbeats) {
  Stats now = top_view_sample(130, 9000);
  now["missed_heartbeats"] = {{"web-17", "480 ms, 12.000 s ago"}};
  std::string text;
  for (const std::string& line :
       top_frame(top_stats(now, Stats{}, 1s), {.columns = 100, .rows = 40}, false)) {
    text += line + "\n";
  }
  EXPECT_NE(text.find("480 ms, 12.000 s ago"), std::string::npos) << text;
  EXPECT_EQ(top_json(top_stats(now, Stats{}, 1s))["missed_heartbeats"]["web-17"],
            "480 ms, 12.000 s ago");
}

TEST(TopView, RendersEmptyStats) {
  const TopStats top = top_stats({}, Stats{}, 1s);
  EXPECT_EQ(top.members, 0u);
  EXPECT_FALSE(top_frame(top, {}, false).empty());
  EXPECT_EQ(top_json(top)["members"]["alive"], 0);
}

TEST(TopView, FormatsSummaryLineAndJson) {
  const TopStats top = top_stats(top_view_sample(130, 9000), top_view_sample(100, 5000), 2s);
  EXPECT_TRUE(
      top_line(top).starts_with("a: 6 alive, 1 leaving, 2 failed, 1 left, 1 suspected, health 1"));
  const auto json = top_json(top);
  EXPECT_EQ(json["per_second"]["probes"], 15.0);
  EXPECT_EQ(json["health_score"], 1);
  EXPECT_EQ(json["syncs"]["equal"], 7);
  EXPECT_EQ(json["queued"]["event"], 3);
  EXPECT_EQ(json["events"]["delivered"], 4);
  EXPECT_EQ(json["queue_age_ms"]["membership"], 1500);
  EXPECT_EQ(json["suspected"]["x"], "2.000 s, by b, c");
}

TEST(TopView, ThousandCellsTakeSevenLinesWithUnreachableFirst) {
  CellsResponse list;
  for (unsigned i = 0; i < 1000; ++i)
    list.cells.push_back(
        {fmt::format("c{}", i), fmt::format("z{}", i / 100), 1000, 0, i < 980 ? 2U : 0U});
  TopStats top;
  const std::size_t flat_lines = top_frame(top, {}, false).size();
  top.cell.name = "c0";
  top.cell.fleet.emplace(list);
  const std::vector<std::string> lines = top_frame(top, {.columns = 100}, false);
  ASSERT_EQ(lines.size(), flat_lines + 7);
  EXPECT_EQ(lines[2],
            " unreachable  c980, c981, c982, c983, c984, c985, c986, c987, c988 and 11 more");
  EXPECT_EQ(lines[4],
            "   z9         100 cells (20 unreachable): 80 000 alive, 0 failed, 20 000 unreachable");
  EXPECT_EQ(lines[7], "   3 of 10 zones shown; run starling cells");
}

TEST(TopView, ShowsWhyCellsAreUnavailable) {
  TopStats top;
  top.cell.name = "a";
  top.cell.fleet.emplace(std::unexpected("no bridge"));
  EXPECT_EQ(top_frame(top, {}, false)[2], " fleet        no bridge");
  EXPECT_TRUE(top_line(top).ends_with("; fleet: no bridge"));
  EXPECT_EQ(top_json(top)["fleet"]["error"], "no bridge");
}

}  // namespace
}  // namespace starling::agent::cli
