#include "node/member/direct/path_responder.h"

#include "tests/node/member/fixture.h"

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

TEST(PathReportMessage, RoundTripsAndIgnoresTrailingBytes) {
  for (const PathReportMessage& message : {indirect_report(), PathReportMessage{}}) {
    const auto decoded = decode_path_report(as_bytes(encode_path_report(message) + "newer"));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->id, message.id);
    EXPECT_EQ(decoded->report, message.report);
  }
}

TEST(PathReportMessage, TruncatedOrOutOfRangeInputIsRejected) {
  const std::string valid = encode_path_report(indirect_report());
  for (std::size_t size = 0; size < valid.size(); ++size) {
    EXPECT_FALSE(decode_path_report(as_bytes(valid).first(size))) << size;
  }
  // The offsets of: observed, state, detection time, round trip, loss and address length.
  const std::pair<std::size_t, char> faults[] = {{9, 2},  {10, 100}, {11, 1},
                                                 {19, 1}, {27, 101}, {28, 5}};
  for (const auto& [offset, byte] : faults) {
    std::string invalid = valid;
    invalid[offset] = byte;
    EXPECT_FALSE(decode_path_report(as_bytes(invalid))) << offset;
  }
}

}  // namespace
}  // namespace starling::member
