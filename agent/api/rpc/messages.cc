#include "agent/api/rpc/messages.h"

#include <algorithm>

namespace starling::agent {

namespace {

// Appends at most `bytes_max` bytes with one capacity check and without clearing them first.
template <class Write>
[[gnu::flatten]] void append_bounded(std::string& out, std::size_t bytes_max, Write&& write) {
  const std::size_t before = out.size();
  out.resize_and_overwrite(before + bytes_max, [&](char* data, std::size_t) {
    Writer writer{std::as_writable_bytes(std::span(data + before, bytes_max))};
    write(writer);
    return before + writer.size();
  });
}

void write_success_header(Writer& out, std::uint64_t sequence) {
  out.put(
      as_bytes("\x82\xa5"
               "Error"
               "\xa0\xa3"
               "Seq"));
  msgpack::write_unsigned(out, sequence);
}

// Exceeds the size of all keys, numbers and length fields of a header and a user event.
constexpr std::size_t record_overhead_bytes_max = 96;

}  // namespace

void append_response(std::string& out, std::uint64_t sequence, std::string_view error,
                     std::string_view warning, ErrorCode code) {
  if (error.empty() && warning.empty()) {
    return append_bounded(out, record_overhead_bytes_max,
                          [&](Writer& writer) { write_success_header(writer, sequence); });
  }
  append(out, ResponseHeader{.error = std::string(error),
                             .sequence = sequence,
                             .warning = std::string(warning),
                             .code = code > ErrorCode::failed ? std::to_underlying(code) : 0});
}

[[gnu::flatten]] void UserEventEncoder::append(std::string& out, std::uint64_t stream,
                                               const UserEventView& event) {
  if (prefix_.empty() || stream != stream_ || event.time != time_ || event.coalesce != coalesce_ ||
      event.name != name_) {
    encode_prefix(stream, event);
  }
  const std::size_t bytes = prefix_.size() + record_overhead_bytes_max + event.payload.size();
  append_bounded(out, bytes, [&](Writer& writer) {
    writer.put(as_bytes(prefix_));
    if (event.payload.empty()) return msgpack::write_nil(writer);
    msgpack::write_bin(writer, as_bytes(event.payload));
  });
}

[[gnu::noinline]] void UserEventEncoder::encode_prefix(std::uint64_t stream,
                                                       const UserEventView& event) {
  stream_ = stream;
  time_ = event.time;
  coalesce_ = event.coalesce;
  name_ = event.name;
  prefix_.clear();
  append_bounded(prefix_, record_overhead_bytes_max + event.name.size(), [&](Writer& writer) {
    write_success_header(writer, stream);
    msgpack::write_map_header(writer, 5);
    msgpack::write_key(writer, "Coalesce");
    msgpack::write_bool(writer, event.coalesce);
    msgpack::write_key(writer, "Event");
    msgpack::write_key(writer, "user");
    msgpack::write_key(writer, "LTime");
    msgpack::write_unsigned(writer, event.time);
    msgpack::write_key(writer, "Name");
    msgpack::write_str(writer, event.name);
    msgpack::write_key(writer, "Payload");
  });
}

// The wire form of a coordinate. The vector is empty if the member has no coordinate.
struct CoordinateBody {
  std::vector<double> vector;
  double error = 0;
  double adjustment = 0;
  double height = 0;
};
template <>
inline constexpr auto form_of<CoordinateBody> =
    form("coordinate", field("Vec", &CoordinateBody::vector, NilWhenEmpty{}),
         field("Error", &CoordinateBody::error), field("Adjustment", &CoordinateBody::adjustment),
         field("Height", &CoordinateBody::height));

struct CoordinateResponseBody {
  CoordinateBody coordinate;
  bool known = false;
};
template <>
inline constexpr auto form_of<CoordinateResponseBody> =
    form("get-coordinate response", field("Coord", &CoordinateResponseBody::coordinate),
         field("Ok", &CoordinateResponseBody::known));

Decoded<std::optional<Coordinate>> decode_coordinate(Bytes value) {
  Reader in(value, form_of<CoordinateResponseBody>.name);
  CoordinateResponseBody answer;
  read_value(in, answer);
  const CoordinateBody& body = answer.coordinate;
  Coordinate known{.error = body.error, .adjustment = body.adjustment, .height = body.height};
  in.set_field("Vec");
  if (answer.known && body.vector.size() != known.vector.size()) in.fail(WireFault::out_of_range);
  if (!in.ok()) return std::unexpected(in.error());
  if (!answer.known) return std::nullopt;
  std::ranges::copy(body.vector, known.vector.begin());
  return known;
}

void append_coordinate(std::string& out, const std::optional<Coordinate>& known) {
  CoordinateResponseBody answer;
  if (known) {
    answer = {.coordinate = {.vector = {known->vector.begin(), known->vector.end()},
                             .error = known->error,
                             .adjustment = known->adjustment,
                             .height = known->height},
              .known = true};
  }
  append(out, answer);
}

void append_members_header(std::string& out, std::size_t count) {
  RpcWriter writer(out);
  writer.map(1);
  writer.text("Members");
  writer.array(count);
}

Decoded<Stats> decode_stats(Bytes value) {
  Reader in(value, "stats");
  Stats stats;
  read_value(in, stats);
  if (!in.ok()) return std::unexpected(in.error());
  return stats;
}

void append_stats(std::string& out, const Stats& stats) {
  RpcWriter writer(out);
  write_value(writer, stats);
}

}  // namespace starling::agent
