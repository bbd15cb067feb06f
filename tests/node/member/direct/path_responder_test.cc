#include "node/member/direct/path_responder.h"

#include "node/member/direct/peer_standing.h"
#include "tests/node/member/fixture.h"
#include "tests/support/field_table.h"

namespace starling::member {
namespace {

PathReportMessage indirect_report() {
  const std::string address(16, '\x20');
  return {.id = 0x0102030405060708,
          .report = {.observed = true,
                     .state = PathState::indirect,
                     .detect_in_effect = 1500ms,
                     .round_trip = 3ms,
                     .heartbeat_loss_percent = 100,
                     .relay = {IpAddress(as_bytes(address)), 7946}}};
}

TEST(PathReportMessage, RoundTrips) {
  for (const PathReportMessage& message : {indirect_report(), PathReportMessage{}}) {
    const auto decoded = read_message<PathReportMessage>(as_bytes(encode_fields(message)));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->id, message.id);
    EXPECT_EQ(decoded->report, message.report);
  }
}

TEST(PathReportMessage, TruncatedOrOutOfRangeInputIsRejected) {
  const std::string valid = encode_fields(indirect_report());
  for (std::size_t size = 0; size < valid.size(); ++size) {
    EXPECT_FALSE(read_message<PathReportMessage>(as_bytes(valid).first(size))) << size;
  }
  // The offsets of: observed, state, detection time, round trip, loss and address length.
  const std::pair<std::size_t, char> faults[] = {{9, 2},  {10, 100}, {11, 1},
                                                 {19, 1}, {27, 101}, {28, 5}};
  for (const auto& [offset, byte] : faults) {
    std::string invalid = valid;
    invalid[offset] = byte;
    EXPECT_FALSE(read_message<PathReportMessage>(as_bytes(invalid))) << offset;
  }
}

TEST(PathReportMessage, MatchesItsSpecification) {
  EXPECT_EQ((test::missing_field_table<PathRequestMessage, PathReportMessage, StandingRequest,
                                       Standing>()),
            "");
}

}  // namespace
}  // namespace starling::member
