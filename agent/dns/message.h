// The multicast DNS messages needed for member discovery. protocol/serf section 16.5.
//
// Output is byte-identical to hashicorp/mdns. Decoding keeps only the records that locate an
// instance. Pure functions. Limits: 255 bytes per name and records_max records; compression
// pointers must point backward.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/dns/codec.h"
#include "wire/base/types.h"

namespace starling::agent {

struct MdnsQuestion {
  std::string name;  // dotted, lower case, without the trailing dot
  DnsType type{};
};
struct MdnsRecord {
  std::string name;
  DnsType type{};
  std::string target;      // PTR, SRV: a name
  std::uint16_t port = 0;  // SRV
  IpAddress address;       // A, AAAA
  std::string text;        // TXT: the strings joined with |
};
struct MdnsMessage {
  static constexpr std::size_t records_max = 256;  // applies separately to questions and to records
  std::uint16_t id = 0;
  bool response = false;
  std::vector<MdnsQuestion> questions;
  std::vector<MdnsRecord> records;  // A, AAAA, PTR, SRV and TXT answers and additional records
};
// Returns nullopt if the packet is malformed or exceeds the limits.
std::optional<MdnsMessage> decode_mdns(Bytes packet);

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
