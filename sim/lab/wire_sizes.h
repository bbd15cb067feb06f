// Wire sizes of the messages that spread an event, in bytes, computed with the engine's encoders.
// All functions are pure.
#pragma once

#include <cstdint>

#include "core/serf/stop_rule.h"

namespace starling::sim::lab {

// Returns the size of a datagram including IPv4 and UDP headers. A pushed event and every log
// message also have memberlist's CRC; ids and their responses do not.
constexpr std::uint32_t packet_bytes(std::uint32_t message) {
  return 28 + message;
}
inline constexpr std::uint32_t crc_bytes = 5;
// Overhead of piggybacking a message on another packet.
inline constexpr std::uint32_t part_bytes = 2;

struct WireSizes {
  std::uint32_t event = 0;  // includes the stop rule, unless that is the default
  std::uint32_t id = 0;     // an IHAVE or IWANT for one event
  std::uint32_t checksum = 0;
  std::uint32_t answer = 0;        // the response to a checksum
  std::uint32_t root = 0;          // the checksums of 16 parts
  std::uint32_t page_request = 0;  // without known entries
  std::uint32_t page = 0;          // without entries
  // Messages of the sender logs.
  std::uint32_t log_data = 0;  // a packet that holds only the event
  std::uint32_t log_ack = 0;
  std::uint32_t log_request = 0;
  std::uint32_t log_status = 0;
};
WireSizes wire_sizes(StopRule rule, std::uint32_t name_and_payload);

// The mean number of earlier events in the part of a new one.
inline constexpr std::uint32_t listed_events = 16;

}  // namespace starling::sim::lab
