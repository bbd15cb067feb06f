#include "node/fleet/messages.h"

#include "node/fleet/cell_majority.h"
#include "node/fleet/fleet_vote.h"
#include "node/fleet/mailbox.h"
#include "node/fleet/name_conflicts.h"
#include "node/fleet/placement.h"
#include "node/fleet/request_server.h"
#include "node/fleet/table_check.h"
#include "tests/node/fleet/fixture.h"
#include "tests/support/field_table.h"

namespace starling::fleet {
namespace {

TEST(FleetMessages, ContactsFitAMessageAndNeedAPort) {
  Contact contact{"name", "cell", {IpAddress::v4(10, 0, 0, 1), 1}, {IpAddress::v4(10, 0, 0, 2), 2}};
  const std::string encoded =
      encode_fitting(Contacts{}, std::vector(100, contact), direct_message_bytes_max);
  EXPECT_LE(encoded.size(), direct_message_bytes_max);
  EXPECT_EQ(read_message<Contacts>(as_bytes(encoded)).value().contacts.to_vector().back(), contact);
  contact.gossip.port = 0;
  EXPECT_FALSE(
      read_message<Contacts>(as_bytes(encode_fields(Contacts{}) + encode_fields(contact))));
}

TEST(FleetMessages, RowWithMalformedTagsIsAnError) {
  EXPECT_FALSE(read_message<FeedRow>(
      as_bytes(encode_row({.name = "n", .status = MemberStatus::alive, .tags = "\x81"}))));
}

TEST(FleetMessages, TruncatedRowIsAnError) {
  const std::string tags = member::encode_tags({{"a", "b"}});
  const std::string encoded =
      encode_row({.name = "n", .status = MemberStatus::failed, .tags = tags});
  EXPECT_EQ(find_tag(read_message<FeedRow>(as_bytes(encoded)).value().tags, "a"), "b");
  for (std::size_t size = 0; size < encoded.size(); ++size)
    EXPECT_FALSE(read_message<FeedRow>(as_bytes(encoded).first(size)));
}

TEST(FleetMessages, MatchesItsSpecification) {
  EXPECT_EQ(
      (test::missing_field_table<Contacts, Contact, BridgeSought, RollCallPing, RollCallAck,
                                 RelayedFrame, FeedRow, DepartedRow, MissingRow, RelayedLeave,
                                 LeaveRelay, CellInfo, CellSummary, PlacementRequest, Placement,
                                 NameConflict, BackboneState, CellQuery, CellQueryResult,
                                 CellKeyRequest, CellKeyResult, CellForceLeave, LocateRequest,
                                 IndirectRollCall, VoteRequest, MessagePart>()),
      "");
}

}  // namespace
}  // namespace starling::fleet
