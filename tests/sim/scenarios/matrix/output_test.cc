#include "sim/scenarios/matrix/output.h"

#include <gtest/gtest.h>

#include <limits>
#include <nlohmann/json.hpp>

namespace starling::sim::matrix {
namespace {

std::vector<Result> sample_results() {
  return {{"silent", {Mode::detect, 5}, {.false_failures = 1, .known_s = 0.5, .peak = 7}},
          {"silent", {Mode::detect, 16}, {.false_failures = 2, .known_s = 0.7, .peak = 9}},
          {"silent", {Mode::detect, 17}, {.known_s = std::numeric_limits<double>::infinity()}},
          {"idle", {Mode::swim, 3}, {}}};
}

TEST(MatrixOutput, JsonDistinguishesNeverFromNoVictim) {
  const nlohmann::json runs = nlohmann::json::parse(to_json({}, sample_results()))["runs"];
  ASSERT_EQ(runs.size(), 4U);
  EXPECT_EQ(runs[0]["known_s"], 0.5);
  EXPECT_EQ(runs[2]["known_s"], -1);
  EXPECT_TRUE(runs[3]["known_s"].is_null());
}

TEST(MatrixOutput, MarkdownCombinesRunsOfOneSizeRange) {
  const std::string table = to_markdown(sample_results());
  EXPECT_TRUE(table.contains("| silent | 5 to 16 | detect | 2 | 3 | 0.00 | 0.600 (0.700) | 9 |"))
      << table;
  EXPECT_TRUE(table.contains("| silent | 17 | detect | 1 | 0 | 0.00 | never (never) |")) << table;
}

}  // namespace
}  // namespace starling::sim::matrix
