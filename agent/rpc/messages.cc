#include "agent/rpc/messages.h"

#include <algorithm>

namespace starling::agent {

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
