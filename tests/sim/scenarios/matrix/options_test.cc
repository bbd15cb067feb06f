#include "sim/scenarios/matrix/options.h"

#include <gtest/gtest.h>

namespace starling::sim::matrix {
namespace {

std::expected<Options, std::string> read_matrix(std::vector<std::string_view> arguments) {
  return read_options(arguments);
}

TEST(MatrixOptions, ParsesListsAndValues) {
  const auto options =
      read_matrix({"--scenarios", "loss,heal-33", "--modes", "swim", "--shards", "2,8", "--within",
                   "500ms", "--serf-peers", "25", "--member-hours", "0.5", "--summary"});
  ASSERT_TRUE(options.has_value());
  EXPECT_EQ(options->scenarios, (std::vector<std::string>{"loss", "heal-33"}));
  EXPECT_EQ(options->modes, std::vector{Mode::swim});
  EXPECT_EQ(options->shards, (std::vector<std::uint32_t>{2, 8}));
  EXPECT_EQ(options->within, std::chrono::milliseconds(500));
  EXPECT_EQ(options->serf_share, 0.25);
  EXPECT_EQ(options->member_hours, 0.5);
  EXPECT_TRUE(options->summary);
}

TEST(MatrixOptions, InvalidValuesAreErrors) {
  for (const auto& [name, value] : {std::pair{"--sizes", "1"},
                                    {"--sizes", "3,1025"},
                                    {"--modes", "fast"},
                                    {"--seeds", "0"},
                                    {"--shards", "33"},
                                    {"--within", "soon"},
                                    {"--scenarios", "a,,b"},
                                    {"--serf-peers", "101"},
                                    {"--member-hours", "-1"},
                                    {"--frobnicate", "1"}}) {
    EXPECT_FALSE(read_matrix({name, value}).has_value()) << name;
  }
  EXPECT_FALSE(read_matrix({"--json"}).has_value());
}

}  // namespace
}  // namespace starling::sim::matrix
