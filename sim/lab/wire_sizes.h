// What the messages about an event take on the wire, in bytes, as the engines' own encoders have
// it.
//
// Pure functions.
#pragma once

#include <cstdint>

#include "core/serf/stop_rule.h"

namespace starling::sim::lab {

// A datagram with the headers of IPv4 and UDP. An event that a member tells of its own accord has
// memberlist's checksum as well; ids and answers have none.
constexpr std::uint32_t packet_bytes(std::uint32_t message) {
  return 28 + message;
}
inline constexpr std::uint32_t crc_bytes = 5;
// What a message adds to a packet that is sent anyway.
inline constexpr std::uint32_t part_bytes = 2;

struct WireSizes {
  std::uint32_t event = 0;  // with its rule, if that is not the usual one
  std::uint32_t id = 0;     // of one event; a question is the same
  std::uint32_t checksum = 0;
  std::uint32_t answer = 0;  // to a checksum
  std::uint32_t list = 0;    // of the newest events, where there have been many
};
WireSizes wire_sizes(StopRule rule, std::uint32_t name_and_payload);

// The events that a list names, if there are as many.
inline constexpr std::uint32_t listed_events = 64;

}  // namespace starling::sim::lab
