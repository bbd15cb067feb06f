#include "sim/lab/cli/report.h"

#include <gtest/gtest.h>

#include <algorithm>

#include <nlohmann/json.hpp>

namespace starling::agent::lab {
namespace {

struct Made {
  LabOptions options;
  std::vector<Series> all;
};
Made made() {
  Made result;
  result.options.rules = {{}, {.kind = StopKind::hops, .limit = 64, .fanout = 3}};
  result.options.repair = false;
  result.options.runs = 5;
  result.all =
      run_all(experiments(result.options), {.runs = 5, .seed = 1, .keep = Keep::curves}, {});
  return result;
}

TEST(LabReport, JsonHasSummaryAndCurvePerRule) {
  const Made all = made();
  const auto json = report_json(all.all, all.options);
  EXPECT_EQ(json["schema"], lab_schema);
  EXPECT_EQ(json["options"]["repair"], false);
  ASSERT_EQ(json["results"].size(), 2u);
  const auto& automatic = json["results"][0];
  EXPECT_EQ(automatic["gossip"], "auto");
  EXPECT_EQ(automatic["members"], 1'000);
  EXPECT_NEAR(automatic["copies"].get<double>(), 1, 0.01);
  EXPECT_TRUE(automatic["missed_in_theory"].is_null()) << "the formula does not apply to the tree";
  const auto& curve = automatic["curve"];
  ASSERT_EQ(curve.size(), curve_points);
  EXPECT_NEAR(curve[0][0].get<double>(), 0.999, 1e-9);
  EXPECT_NEAR(curve.back()[0].get<double>(), 0.001, 1e-9);
  EXPECT_LE(curve[150][1].get<double>(), curve[150][2].get<double>());
  EXPECT_LE(curve[100][2].get<double>(), curve[150][2].get<double>());

  // This rule misses some members, so its curve is shorter and max_s is null.
  const auto& hops = json["results"][1];
  EXPECT_NEAR(hops["missed_in_theory"].get<double>(), hops["missed"].get<double>(), 0.02);
  EXPECT_NEAR(hops["missed"].get<double>(), 0.06, 0.02);
  EXPECT_TRUE(hops["max_s"][1].is_null());
  EXPECT_LT(hops["curve"].size(), curve_points / 2);
}

TEST(LabReport, CsvHasOneLinePerRun) {
  const Made all = made();
  const std::string csv = report_csv(all.all, all.options);
  EXPECT_EQ(std::ranges::count(csv, '\n'), 1 + 2 * 5);
  EXPECT_TRUE(csv.starts_with("gossip,members,loss,latency,run,"));
  EXPECT_NE(csv.find("\n\"hops:64,3\",1000,0,\"lan\",5,1000,"), std::string::npos);
}

}  // namespace
}  // namespace starling::agent::lab
