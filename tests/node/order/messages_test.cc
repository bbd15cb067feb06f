#include "node/order/messages.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

template <class Message, class Encode>
Buffer order_message(const Message& message, Encode encode) {
  Buffer buffer;
  append_encoded(buffer, direct_message_bytes_max, [&](Writer& out) { encode(message, out); });
  return buffer;
}

TEST(OrderMessages, LargestFrameFitsADirectMessage) {
  const Buffer data(frame_data_bytes_max);
  const Buffer bytes = order_message(
      Frame{true, GroupId{5}, 6, true, false, UINT64_MAX, 7, UINT64_MAX - 1, data}, encode_frame);
  const Frame frame = decode_frame(bytes).value();
  EXPECT_EQ(
      std::tuple(frame.from_server, frame.group, frame.connection, frame.opening, frame.reset,
                 frame.ack, frame.also_acked, frame.packet, frame.data.size()),
      std::tuple(true, GroupId{5}, 6u, true, false, UINT64_MAX, 7u, UINT64_MAX - 1, data.size()));
  EXPECT_FALSE(decode_frame(Bytes(bytes).first(41)));
  EXPECT_FALSE(decode_head_notice(bytes));
}

TEST(OrderMessages, LargestRequestHeaderFitsItsLimit) {
  constexpr Position last{UINT64_MAX, UINT64_MAX};
  Buffer bytes = order_message(Request{Request::Kind::fetch, UINT64_MAX, last, last, UINT64_MAX},
                               encode_request);
  EXPECT_LE(bytes.size(), message_header_bytes_max);
  EXPECT_EQ(decode_request(bytes).value().retry_after, last);
  bytes[0] = std::byte{4};
  EXPECT_FALSE(decode_request(bytes));
}

TEST(OrderMessages, FailedSequencersNeverExceedTheRequest) {
  const Buffer request = order_message("a,b", encode_failed_request);
  EXPECT_EQ(decode_failed_request(request).value(), "a,b");
  EXPECT_FALSE(decode_failed_request(Bytes(request).first(request.size() - 1)));
  const std::vector<Directory::Failed> failed(5, {std::string(500, 'n'), "all", 9});
  const auto decoded = decode_failed(order_message(failed, encode_failed)).value();
  ASSERT_EQ(decoded.size(), 2u);
  EXPECT_EQ(decoded[1].since, 9u);
}

}  // namespace
}  // namespace starling::order
