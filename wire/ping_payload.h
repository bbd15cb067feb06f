// The payload of Serf's acks: version byte 1, then the responder's Vivaldi network coordinate.
//
// See protocol/serf section 14. Usable from any thread. The decoder does not check that the numbers
// are finite and within bounds; the receiver must.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"

namespace starling {

struct Coordinate {
  static constexpr std::size_t dimensions = 8;
  std::array<double, dimensions> vector{};
  double error = 1.5;
  double adjustment = 0;
  double height = 1e-5;
};

// Fails if the version byte is not 1 or the vector does not have 8 dimensions.
Decoded<Coordinate> decode_ping_payload(Bytes payload);
void encode_ping_payload(const Coordinate& coordinate, Writer& out);

}  // namespace starling
