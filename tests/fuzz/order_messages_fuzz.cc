// Fuzzes the decoders of node/order/messages.h, and a Connection with the frames among them. The
// input is a list of sized messages. Each frame that the connection sends must be valid.
#include "node/channel/connection.h"
#include "node/order/messages.h"
#include "tests/fuzz/round_trip.h"

namespace starling::order {
namespace {

void decode_every_way(Bytes message) {
  check_round_trips<Frame, HeadNotice, FailedRequest, FailedResponse, TopicsRequest, TopicsResponse,
                    EarlierTopicsRequest, EarlierTopicsResponse, Request, Response, Commit, Fetch,
                    Fetched, DroppedMarks>(message);
  if (read_message<FailedRequest>(message)) CHECK(message.size() >= direct_message_bytes_max);
  if (const auto fetched = read_message<Fetched>(message)) {
    for (const Bytes batch : fetched->batches) (void)decode_batch(batch);
  }
  if (const auto request = read_message<Request>(message)) {
    CHECK(message.size() <= message_header_bytes_max + request->body.size());
  }
}

void check_order_messages(Bytes input) {
  Instant now{};
  channel::Budget budget{
      .bytes = 1u << 20, .window_bytes_max = 4u << 10, .message_bytes_max = 1u << 16};
  channel::Connection connection(now, budget, {.nonce = 1});
  connection.write(input, Buffer(4 * Frame::data_bytes_max));
  for (Reader in(input); in.ok() && in.left() > 0; now += std::chrono::milliseconds(7)) {
    connection.flush(now, [](const ReplyTo&, const Frame& frame) {
      std::array<std::byte, direct_message_bytes_max> buffer;
      Writer out(buffer);
      write_fields(frame, out);
      CHECK(out.ok() && read_message<Frame>(out.written()));
    });
    const Bytes message = read_sized(in, input.size());
    decode_every_way(message);
    if (const auto frame = read_message<Frame>(message))
      connection.receive(now, {.proven = true}, *frame);
    CHECK(budget.reserved <= budget.bytes && connection.acked() <= connection.written());
    while (const std::optional<Bytes> received = connection.read()) decode_every_way(*received);
  }
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(order_messages, starling::order::check_order_messages)
