// Fuzzes the decoders of the messages between cells.
#include "node/fleet/cell_majority.h"
#include "node/fleet/feed_server.h"
#include "node/fleet/fleet_vote.h"
#include "node/fleet/incident_exchange.h"
#include "node/fleet/mailbox.h"
#include "node/fleet/name_conflicts.h"
#include "node/fleet/placement.h"
#include "node/fleet/request_server.h"
#include "node/fleet/table_check.h"
#include "tests/fuzz/round_trip.h"

namespace starling::fleet {
namespace {

void check_fleet_messages(Bytes input) {
  check_round_trips<CellInfo, PlacementRequest, Placement, NameConflict, CellQuery, CellQueryResult,
                    CellKeyRequest, CellKeyResult, CellForceLeave, LocateRequest, MessagePart,
                    Contacts, BridgeSought, LeaveRelay, RollCallPing, RollCallAck, FeedRow,
                    DepartedRow, MissingRow, BackboneState, IndirectRollCall, CellIncidents,
                    incidents::Report, RelayedFrame, VoteRequest>(input);
  (void)read_message<std::pair<std::string, Endpoint>>(input);  // a leave notice
  if (const auto row = read_message<FeedRow>(input)) {
    if (row->status != MemberStatus::none) member::decode_tags(row->tags);
    has_subscribed_tag(row->tags, row->name);
    if (const auto contact = contact_of(*row)) CHECK(contact->gossip.port != 0);
  }
}

}  // namespace
}  // namespace starling::fleet

FUZZ_TARGET(fleet_messages, starling::fleet::check_fleet_messages)
