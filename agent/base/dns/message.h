// The multicast DNS messages needed for member discovery. protocol/serf section 16.5.
//
// Output is byte-identical to hashicorp/mdns. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/dns/codec.h"
#include "wire/base/types.h"

namespace starling::agent {

inline constexpr std::size_t mdns_entries_max = 512;  // questions and records in a packet
// Returns the message with its names in lower case, or nullopt if it is malformed or too large.
std::optional<DnsMessage> decode_mdns(Bytes packet);

// "_serf_NAME._tcp.local".
std::string mdns_service(std::string_view cluster);

// Encodes a PTR query for the service's instances.
std::vector<std::byte> encode_mdns_query(std::uint16_t id, std::string_view service);

struct MdnsInstance {
  std::string service;
  std::string instance;  // the member's name
  std::string host;      // the machine's host name
  IpAddress address;
  std::uint16_t port = 0;
  std::string text;  // 255 bytes at most
};
// Encodes the answer to a query from encode_mdns_query(). Returns an empty vector if a name is too
// long for DNS.
std::vector<std::byte> encode_mdns_answer(const MdnsInstance& instance);

}  // namespace starling::agent
