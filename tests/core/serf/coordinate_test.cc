// Compares the coordinate arithmetic bit for bit with results recorded from Serf.
#include "core/serf/coordinate.h"

#include <bit>
#include <limits>
#include <map>

#include <gtest/gtest.h>

#include "tests/support/vectors.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

Coordinate coordinate_of(const nlohmann::json& json) {
  Coordinate coordinate;
  const nlohmann::json& vector = json["Vec"];
  EXPECT_EQ(vector.size(), coordinate.vector.size());
  for (std::size_t i = 0; i < vector.size(); ++i) coordinate.vector.at(i) = vector[i];
  coordinate.error = json["Error"];
  coordinate.adjustment = json["Adjustment"];
  coordinate.height = json["Height"];
  return coordinate;
}

// Returns the big-endian bytes of `value` in hex.
std::string bits(double value) {
  std::array<std::byte, 8> buffer;
  Writer out(buffer);
  out.u64(std::bit_cast<std::uint64_t>(value));
  return to_hex(buffer);
}

void expect_bits(const Coordinate& coordinate, const nlohmann::json& expected,
                 const std::string& where) {
  std::vector<double> parts(coordinate.vector.begin(), coordinate.vector.end());
  parts.insert(parts.end(), {coordinate.error, coordinate.adjustment, coordinate.height});
  ASSERT_EQ(parts.size(), expected.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    EXPECT_EQ(bits(parts[i]), expected[i].get<std::string>()) << where << ", part " << i;
  }
}

// Builds a peer that JSON cannot represent from its description. Returns nullopt for a peer that
// does not have eight dimensions.
std::optional<Coordinate> special_peer(const std::string& description) {
  Coordinate peer;
  if (description.find("NaN") != std::string::npos) {
    peer.vector[3] = std::numeric_limits<double>::quiet_NaN();
  } else if (description.find("Inf") != std::string::npos) {
    peer.error = std::numeric_limits<double>::infinity();
  } else {
    return std::nullopt;
  }
  return peer;
}

TEST(CoordinateDistance, MatchesSerfRecording) {
  for (const nlohmann::json& each : load_vectors("coordinate.json")["distances"]) {
    const Coordinate a = coordinate_of(each["A"]);
    const Coordinate b = coordinate_of(each["B"]);
    EXPECT_EQ(distance(a, b).count(), each["distance_ns"].get<std::int64_t>()) << each.dump();
    EXPECT_DOUBLE_EQ(raw_distance(a, b), each["raw_seconds_expected"].get<double>());
  }
}

TEST(CoordinateDistance, ReturnsMinForNanAndOverflow) {
  Coordinate a;
  a.vector[0] = std::numeric_limits<double>::quiet_NaN();
  EXPECT_EQ(distance(a, Coordinate{}), Duration::min());
  a.vector[0] = 1e300;
  EXPECT_EQ(distance(a, Coordinate{}), Duration::min());
}

TEST(CoordinateClient, MatchesSerfRecordingBitForBit) {
  std::size_t compared = 0;
  for (const nlohmann::json& sequence : load_vectors("coordinate.json")["sequences"]) {
    CoordinateClient client(1);
    client.set_coordinate(coordinate_of(sequence["start"]));
    std::map<std::string, LatencyFilter> filters;
    std::size_t number = 0;
    for (const nlohmann::json& step : sequence["steps"]) {
      const std::string where =
          sequence["name"].get<std::string>() + " step " + std::to_string(number++);
      const auto peer = step.contains("peer") ? std::optional(coordinate_of(step["peer"]))
                                              : special_peer(step["peer_note"]);
      if (!peer) continue;  // the decoder rejects other dimensions
      const Duration round_trip{step["rtt_ns"].get<std::int64_t>()};
      const CoordinateError error = client.update(filters[step["node"]], *peer, round_trip);
      EXPECT_EQ(error != CoordinateError::none, step.contains("error")) << where;
      expect_bits(client.coordinate(), step["result"]["bits_vec_error_adj_height"], where);
      EXPECT_EQ(client.resets(), step["resets"].get<std::uint64_t>()) << where;
      ++compared;
    }
  }
  EXPECT_GT(compared, 100u);
}

TEST(CoordinateClient, RejectsInvalidPeerOrRoundTrip) {
  Coordinate peer;
  EXPECT_EQ(CoordinateClient::validate(peer, 0ns), CoordinateError::none);
  EXPECT_EQ(CoordinateClient::validate(peer, 10s), CoordinateError::none);
  EXPECT_EQ(CoordinateClient::validate(peer, -1ns), CoordinateError::round_trip);
  EXPECT_EQ(CoordinateClient::validate(peer, 10s + 1ns), CoordinateError::round_trip);
  peer.height = -std::numeric_limits<double>::infinity();
  EXPECT_EQ(CoordinateClient::validate(peer, 1ms), CoordinateError::invalid);
}

// Two members at the same point have no direction between them, so each picks a random one.
TEST(CoordinateClient, MovesInRandomDirectionFromCoincidentPeer) {
  CoordinateClient one(1), other(2);
  LatencyFilter filter, another;
  ASSERT_EQ(one.update(filter, Coordinate{}, 10ms), CoordinateError::none);
  ASSERT_EQ(other.update(another, Coordinate{}, 10ms), CoordinateError::none);
  EXPECT_GT(raw_distance(one.coordinate(), Coordinate{}), 1e-4);
  EXPECT_NE(one.coordinate().vector, other.coordinate().vector);
}

TEST(LatencyFilter, ReturnsMedianOfLastThree) {
  LatencyFilter filter;
  EXPECT_EQ(filter.push(5), 5);
  EXPECT_EQ(filter.push(1), 5) << "the larger of two samples";
  EXPECT_EQ(filter.push(3), 3);
  EXPECT_EQ(filter.push(9), 3) << "the first sample has left the window";
  EXPECT_EQ(filter.push(9), 9);
}

}  // namespace
}  // namespace starling::test
