#include "node/order/messages.h"

#include <utility>

#include "node/order/api.h"
#include "wire/varint.h"

namespace starling::order {

namespace {

constexpr std::uint8_t frame_flag_opening = 1, frame_flag_reset = 2;

void put_position(Position position, Writer& out) {
  put_varint(position.epoch, out);
  put_varint(position.counter, out);
}
Position read_position(Reader& in) {
  return {.epoch = read_varint(in), .counter = read_varint(in)};
}

void put_optional(const std::optional<Position>& position, Writer& out) {
  out.u8(position.has_value());
  if (position) put_position(*position, out);
}
std::optional<Position> read_optional(Reader& in) {
  return in.u8() == 0 ? std::nullopt : std::optional(read_position(in));
}

template <class Enum>
Enum read_enum(Reader& in, Enum first, Enum last) {
  const Enum value{in.u8()};
  if (value < first || value > last) in.fail(WireFault::out_of_range);
  return value;
}

void expect_kind(Reader& in, DirectMessageKind kind) {
  read_enum(in, kind, kind);
}

template <class Message>
Decoded<Message> decoded_if_ok(const Reader& in, Message message) {
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

}  // namespace

void encode_frame(const Frame& frame, Writer& out) {
  out.u8(std::to_underlying(frame.from_server ? DirectMessageKind::server_frame
                                              : DirectMessageKind::client_frame));
  out.u32(std::to_underlying(frame.group));
  out.u64(frame.connection);
  out.u8(static_cast<std::uint8_t>((frame.opening ? frame_flag_opening : 0) |
                                   (frame.reset ? frame_flag_reset : 0)));
  put_varint(frame.ack, out);
  out.u64(frame.also_acked);
  put_varint(frame.packet, out);
  out.put(frame.data);
}

Decoded<Frame> decode_frame(Bytes message) {
  Reader in(message, "frame");
  Frame frame;
  frame.from_server = read_enum(in, DirectMessageKind::client_frame,
                                DirectMessageKind::server_frame) == DirectMessageKind::server_frame;
  frame.group = GroupId{in.u32()};
  frame.connection = in.u64();
  const std::uint8_t flags = in.u8();
  frame.opening = (flags & frame_flag_opening) != 0;
  frame.reset = (flags & frame_flag_reset) != 0;
  frame.ack = read_varint(in);
  frame.also_acked = in.u64();
  frame.packet = read_varint(in);
  frame.data = in.rest();
  return decoded_if_ok(in, frame);
}

void encode_head_notice(const HeadNotice& notice, Writer& out) {
  out.u8(std::to_underlying(DirectMessageKind::head_notice));
  out.u32(std::to_underlying(notice.group));
  put_position(notice.head, out);
}

Decoded<HeadNotice> decode_head_notice(Bytes message) {
  Reader in(message, "head notice");
  expect_kind(in, DirectMessageKind::head_notice);
  return decoded_if_ok(in, HeadNotice{.group = GroupId{in.u32()}, .head = read_position(in)});
}

void encode_failed_request(std::string_view topics, Writer& out) {
  out.u8(std::to_underlying(DirectMessageKind::failed_request));
  put_sized(as_bytes(topics), out);
  while (out.ok() && out.size() < direct_message_bytes_max) out.u8(0);
}

Decoded<std::string_view> decode_failed_request(Bytes message) {
  Reader in(message, "failed request");
  expect_kind(in, DirectMessageKind::failed_request);
  if (message.size() < direct_message_bytes_max) in.fail(WireFault::truncated);
  return decoded_if_ok(in, as_text(read_sized(in, topic_list_bytes_max)));
}

void encode_failed(const std::vector<Directory::Failed>& failed, Writer& out) {
  out.u8(std::to_underlying(DirectMessageKind::failed));
  for (const Directory::Failed& sequencer : failed) {
    const std::size_t size = out.size();
    put_sized(as_bytes(sequencer.name), out);
    put_sized(as_bytes(sequencer.topics), out);
    out.u64(sequencer.since);
    if (!out.ok()) return out.rewind(size);
  }
}

Decoded<std::vector<Directory::Failed>> decode_failed(Bytes message) {
  Reader in(message, "failed sequencers");
  expect_kind(in, DirectMessageKind::failed);
  std::vector<Directory::Failed> failed;
  while (in.ok() && in.left() > 0) {
    failed.push_back({.name = std::string(as_text(read_sized(in, sender_bytes_max))),
                      .topics = std::string(as_text(read_sized(in, topic_list_bytes_max))),
                      .since = in.u64()});
  }
  return decoded_if_ok(in, std::move(failed));
}

void encode_request(const Request& request, Writer& out) {
  out.u8(std::to_underlying(request.kind));
  put_varint(request.number, out);
  put_position(request.head, out);
  put_optional(request.retry_after, out);
  put_varint(request.age_us, out);
}

Decoded<Request> decode_request(Bytes message) {
  Reader in(message, "request");
  return decoded_if_ok(in,
                       Request{.kind = read_enum(in, Request::Kind::submit, Request::Kind::fetch),
                               .number = read_varint(in),
                               .head = read_position(in),
                               .retry_after = read_optional(in),
                               .age_us = read_varint(in),
                               .body = in.rest()});
}

void encode_response(const Response& response, Writer& out) {
  put_varint(response.number, out);
  out.u8(std::to_underlying(response.status));
  put_position(response.position, out);
}

Decoded<Response> decode_response(Bytes message) {
  Reader in(message, "response");
  return decoded_if_ok(in, Response{.number = read_varint(in),
                                    .status = read_enum(in, Response::Status::ok,
                                                        Response::Status::unknown_consumer),
                                    .position = read_position(in),
                                    .body = in.rest()});
}

void append_commit(const Commit& commit, Buffer& buffer) {
  append_encoded(buffer, commit.name.size() + message_header_bytes_max, [&](Writer& out) {
    put_sized(as_bytes(commit.name), out);
    put_optional(commit.position, out);
  });
}

Commit read_commit(Reader& in) {
  return {.name = as_text(read_sized(in, consumer_name_bytes_max)), .position = read_optional(in)};
}

void append_fetch(const Fetch& fetch, Buffer& buffer) {
  const std::size_t bytes_max = fetch.topic.size() + fetch.name.size() + message_header_bytes_max;
  append_encoded(buffer, bytes_max, [&](Writer& out) {
    out.u8(std::to_underlying(fetch.start));
    put_position(fetch.after, out);
    put_sized(as_bytes(fetch.topic), out);
    put_sized(as_bytes(fetch.name), out);
  });
}

Decoded<Fetch> decode_fetch(Bytes body) {
  Reader in(body, "fetch");
  return decoded_if_ok(in, Fetch{.start = read_enum(in, Fetch::Start::after, Fetch::Start::stored),
                                 .after = read_position(in),
                                 .topic = as_text(read_sized(in, topic_bytes_max)),
                                 .name = as_text(read_sized(in, consumer_name_bytes_max))});
}

void append_fetched(const Fetched& fetched, Buffer& buffer) {
  std::size_t bytes_max = 2 * message_header_bytes_max;
  for (const Bytes batch : fetched.batches) bytes_max += varint_bytes_max + batch.size();
  append_encoded(buffer, bytes_max, [&](Writer& out) {
    put_optional(fetched.gap_after, out);
    put_varint(fetched.missed, out);
    put_position(fetched.start, out);
    put_position(fetched.head, out);
    for (const Bytes batch : fetched.batches) put_sized(batch, out);
  });
}

Decoded<Fetched> decode_fetched(Bytes body) {
  Reader in(body, "fetched");
  Fetched fetched{.gap_after = read_optional(in),
                  .missed = read_varint(in),
                  .start = read_position(in),
                  .head = read_position(in)};
  while (in.ok() && in.left() > 0) {
    fetched.batches.push_back(read_sized(in, body.size()));
    if (fetched.batches.back().size() < batch_header_bytes) in.fail(WireFault::truncated);
  }
  return decoded_if_ok(in, std::move(fetched));
}

Decoded<JournalRecord> decode_record(Journal::Content content) {
  Reader in(*content, "journal record");
  const Bytes bytes = in.take(in.u32());
  const Bytes commits = in.rest();
  while (in.ok() && in.left() > 0) read_commit(in);
  if (!in.ok()) return std::unexpected(in.error());
  const Decoded<Batch> batch = decode_batch(bytes);
  if (!batch) return std::unexpected(batch.error());
  return JournalRecord{{std::move(content), bytes, *batch}, commits};
}

}  // namespace starling::order
