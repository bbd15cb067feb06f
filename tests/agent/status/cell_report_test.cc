#include "agent/status/cell_report.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(CellReport, MembersOfUnreachableCellAreNeitherAliveNorFailed) {
  const auto json =
      cells_json({"a", {{"a", "eu", 10, 1, 2}, {"b", "us", 1000, 2, 0}, {"c", "eu", 5, 0, 1}}});
  EXPECT_EQ(json["total"].dump(),
            R"({"cells":3,"cells_unreachable":1,"alive":15,"failed":3,"unreachable":1000})");
  EXPECT_EQ(
      json["zones"][0].dump(),
      R"({"name":"eu","cells":2,"cells_unreachable":0,"alive":15,"failed":1,"unreachable":0})");
  EXPECT_EQ(json["cells"][1]["status"], "unreachable");
  EXPECT_EQ(json["cells"][1]["alive"], 0);
}

}  // namespace
}  // namespace starling::agent
