#include "wire/stamp.h"

#include <algorithm>
#include <array>
#include <utility>

#include "wire/varint.h"

namespace starling {

namespace {

constexpr std::array<std::string_view, orders> order_names{"none", "fifo", "causal", "time",
                                                           "total"};
constexpr std::uint8_t stamp_flag_fallback = 1;

}  // namespace

std::string_view to_text(Order order) {
  return order_names[std::to_underlying(order)];
}

std::optional<Order> parse_order(std::string_view text) {
  const auto found = std::ranges::find(order_names, text);
  if (found == order_names.end()) return std::nullopt;
  return static_cast<Order>(found - order_names.begin());
}

void put_sized(Bytes bytes, Writer& out) {
  put_varint(bytes.size(), out);
  out.put(bytes);
}

Bytes read_sized(Reader& in, std::size_t bytes_max) {
  const std::uint64_t size = read_varint(in);
  if (size > bytes_max) in.fail(WireFault::too_large);
  return in.take(size);
}

void put_dependency(const Dependency& dependency, Writer& out) {
  out.u64(dependency.run);
  put_varint(dependency.number, out);
  put_varint(dependency.age_ms, out);
}

Dependency read_dependency(Reader& in) {
  return {.run = in.u64(), .number = read_varint(in), .age_ms = read_varint(in)};
}

Decoded<Stamp> decode_stamp(Bytes bytes) {
  Reader in(bytes, "stamp");
  Stamp stamp{.kind = StampKind{in.u8()},
              .topic = as_text(read_sized(in, topic_bytes_max)),
              .sender = as_text(read_sized(in, sender_bytes_max)),
              .run = in.u64(),
              .number = read_varint(in),
              .timestamp = in.u64(),
              .fallback = (in.u8() & stamp_flag_fallback) != 0,
              .dependencies = in.rest()};
  if (stamp.kind < StampKind::fifo || stamp.kind > StampKind::withdrawn ||
      (stamp.kind != StampKind::causal && in.left() > 0)) {
    in.fail(WireFault::malformed);
  }
  in.set_field("dependencies");
  while (in.ok() && in.left() > 0) read_dependency(in);
  if (!in.ok()) return std::unexpected(in.error());
  return stamp;
}

void encode_stamp(const Stamp& stamp, Writer& out) {
  out.u8(std::to_underlying(stamp.kind));
  put_sized(as_bytes(stamp.topic), out);
  put_sized(as_bytes(stamp.sender), out);
  out.u64(stamp.run);
  put_varint(stamp.number, out);
  out.u64(stamp.timestamp);
  out.u8(stamp.fallback ? stamp_flag_fallback : 0);
  out.put(stamp.dependencies);
}

Decoded<BatchStamp> decode_batch_stamp(Bytes bytes) {
  Reader in(bytes, "batch stamp");
  const StampKind kind{in.u8()};
  const BatchStamp stamp{.repeated = kind == StampKind::repeated_batch,
                         .leader = as_text(read_sized(in, sender_bytes_max)),
                         .topics = as_text(read_sized(in, topic_list_bytes_max)),
                         .key = in.u8(),
                         .token = read_sized(in, token_bytes_max)};
  if ((kind != StampKind::batch && !stamp.repeated) || in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return stamp;
}

void encode_batch_stamp(const BatchStamp& stamp, Writer& out) {
  out.u8(std::to_underlying(stamp.repeated ? StampKind::repeated_batch : StampKind::batch));
  put_sized(as_bytes(stamp.leader), out);
  put_sized(as_bytes(stamp.topics), out);
  out.u8(stamp.key);
  put_sized(stamp.token, out);
}

}  // namespace starling
