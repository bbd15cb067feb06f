#include "node/order/messages.h"

#include <gtest/gtest.h>
#include "tests/support/field_table.h"

namespace starling::order {
namespace {

Buffer order_message(const auto& message) {
  Buffer buffer;
  append_encoded(buffer, direct_message_bytes_max,
                 [&](Writer& out) { write_fields(message, out); });
  return buffer;
}

TEST(OrderMessages, LargestFrameFitsADirectMessage) {
  const Buffer data(Frame::data_bytes_max);
  constexpr std::uint64_t last = UINT64_MAX;
  const Buffer bytes =
      order_message(Frame{true, 6, 7, true, false, {}, {8}, last, last, 9, last, data});
  EXPECT_LT(bytes.size(), direct_message_bytes_max);
  EXPECT_EQ(order_message(read_message<Frame>(bytes).value()), bytes);
  EXPECT_FALSE(read_message<Frame>(Bytes(bytes).first(bytes.size() - data.size() - 1)));
  EXPECT_FALSE(read_message<HeadNotice>(bytes));
}

TEST(OrderMessages, LargestRequestHeaderFitsItsLimit) {
  constexpr Position last{UINT64_MAX, UINT64_MAX};
  Buffer bytes = order_message(Request{Request::Kind::fetch, UINT64_MAX, last, last, UINT64_MAX});
  EXPECT_LE(bytes.size(), message_header_bytes_max);
  EXPECT_EQ(read_message<Request>(bytes).value().retry_after, last);
  bytes[0] = std::byte{4};
  EXPECT_FALSE(read_message<Request>(bytes));
}

TEST(OrderMessages, FailedSequencersNeverExceedTheRequest) {
  const Buffer request = order_message(FailedRequest{"a,b"});
  EXPECT_EQ(read_message<FailedRequest>(request).value().topics, "a,b");
  EXPECT_FALSE(read_message<FailedRequest>(Bytes(request).first(request.size() - 1)));
  const std::vector<Directory::Failed> failed(5, {std::string(500, 'n'), "all", 9});
  EXPECT_EQ(request.size(), direct_message_bytes_max);
  EXPECT_EQ(order_message(FailedRequest{std::string(128, 'a')}).size(), request.size());
  const std::string response = encode_fitting(FailedResponse{}, failed, request.size());
  const auto decoded =
      read_message<FailedResponse>(as_bytes(response)).value().sequencers.to_vector();
  ASSERT_EQ(decoded.size(), 2u);
  EXPECT_EQ(decoded[1].since, 9u);
}

TEST(OrderMessages, MatchesItsSpecification) {
  EXPECT_EQ(
      (test::missing_field_table<FailedRequest, FailedResponse, Directory::Failed, TopicsRequest,
                                 TopicsResponse, EarlierTopicsRequest, EarlierTopicsResponse, Frame,
                                 channel::Service, HeadNotice, GroupId, Position, Request, Response,
                                 Commit, Fetch, Fetched>()),
      "");
}

}  // namespace
}  // namespace starling::order
