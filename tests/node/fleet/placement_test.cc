#include "node/fleet/placement.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

struct PlacementTest : FleetTest {
  // Returns the cell and the number of members to join, or the error.
  std::string place(const std::string& cell, const std::string& zone) {
    const PlacementRequest request{cell, zone, false, 2, {IpAddress::v4(10, 9, 9, 9), ++port}};
    const CallResult result =
        call(ChannelKind::placement, {address_of(35)}, encode_fields(request));
    if (result.responses.empty()) return result.error.value();
    const Placement placement = read_message<Placement>(as_bytes(result.responses[0])).value();
    return member::format_text("{}/{}", placement.cell, placement.members.size());
  }
  std::uint16_t port = 0;
};

TEST_F(PlacementTest, SeedCountsAssignmentsBeforeTheirAgentsJoin) {
  for (const char* expected : {"z-1/1", "z-1/1", "z-2/1", "z-2/1", "z-3/1"})
    EXPECT_EQ(place("", "z"), expected);
}

TEST_F(PlacementTest, FoundersOfANewCellJoinEachOther) {
  for (const char* expected : {"new/1", "new/2", "new/3", "new/4", "new/4"})
    EXPECT_EQ(place("new", "z"), expected);
}

TEST_F(PlacementTest, ExistingCellAcceptsOnlyItsZone) {
  EXPECT_EQ(place("cell-1", layout.zone_name(10)), "cell-1/3");
  EXPECT_TRUE(place("cell-1", "z").contains("use another cell name"));
  EXPECT_EQ(place("a b", "z"), "invalid request");
}

}  // namespace
}  // namespace starling::fleet
