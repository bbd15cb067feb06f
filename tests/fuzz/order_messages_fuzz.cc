// Fuzzes the decoders of node/order/messages.h, and a Connection with the frames among them. The
// input is a list of sized messages. Each frame that the connection sends must be valid.
#include "node/order/connection.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void decode_every_way(Bytes message) {
  (void)decode_head_notice(message);
  (void)decode_failed(message);
  (void)decode_fetch(message);
  (void)decode_response(message);
  if (decode_failed_request(message)) CHECK(message.size() >= direct_message_bytes_max);
  if (const auto fetched = decode_fetched(message)) {
    for (const Bytes batch : fetched->batches) (void)decode_batch(batch);
  }
  if (const auto request = decode_request(message)) {
    std::array<std::byte, message_header_bytes_max> buffer;
    Writer out(buffer);
    encode_request(*request, out);
    const auto again = decode_request(out.written());
    CHECK(out.ok() && again && again->number == request->number &&
          again->retry_after == request->retry_after);
  }
  Reader in(message);
  read_commit(in);
}

void check_order_messages(Bytes input) {
  Instant now{};
  Connection connection(now);
  connection.write(input, Buffer(4 * frame_data_bytes_max));
  for (Reader in(input); in.ok() && in.left() > 0; now += std::chrono::milliseconds(7)) {
    connection.flush(now, [](Frame frame) {
      std::array<std::byte, direct_message_bytes_max> buffer;
      Writer out(buffer);
      encode_frame(frame, out);
      CHECK(out.ok() && decode_frame(out.written()));
    });
    const Bytes message = read_sized(in, input.size());
    decode_every_way(message);
    if (const auto frame = decode_frame(message)) connection.receive(now, *frame);
    CHECK(connection.unread_bytes() <= input.size());
    while (const std::optional<Bytes> received = connection.read()) decode_every_way(*received);
  }
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(order_messages, starling::order::check_order_messages)
