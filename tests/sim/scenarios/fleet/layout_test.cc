#include "sim/scenarios/fleet/layout.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(FleetLayout, ReducedCellsFollowTheFullOnes) {
  const FleetLayout layout{.cells = 1000, .cell_size = 1000, .full_cells_max = 2};
  EXPECT_EQ(layout.represented(), 1'000'000u);
  EXPECT_EQ(layout.agents(), 4994u);
  EXPECT_EQ(layout.cell_of(1999), 1u);
  EXPECT_EQ(layout.cell_of(2003), 3u);
  EXPECT_EQ(layout.size_of(999), 3u);
  EXPECT_TRUE(layout.is_directory(1000));
  EXPECT_FALSE(layout.is_directory(2000));
}

TEST(FleetLayout, NamesAndTagsHaveRealisticSizes) {
  const FleetLayout layout{.cells = 1000, .cell_size = 1000};
  for (const std::size_t agent : {3u, 999'999u}) {
    EXPECT_EQ(layout.name_of(agent).size(), 30u);
    EXPECT_EQ(layout.agent_named(layout.name_of(agent)), agent);
    std::size_t bytes = 2;
    for (const auto& [key, value] : layout.tags_of(agent)) bytes += 2 + key.size() + value.size();
    EXPECT_GE(bytes, 150u);
    EXPECT_NE(layout.tags_of(agent).at("id"), layout.tags_of(0).at("id"));
  }
}

}  // namespace
}  // namespace starling::sim
