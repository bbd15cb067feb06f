// Encodes and decodes ARP (RFC 826) and IPv6 neighbor discovery (RFC 4861 sections 4.3, 4.4 and 7),
// for devices on which no kernel handles them.
//
// The functions keep no state and are thread-safe. Each `buffer` belongs to the caller and must
// hold at least discovery_bytes_max bytes.
#pragma once

#include <optional>

#include "io/dpdk/headers.h"

namespace starling::io {

// Size of the longest frame written here: a neighbor solicitation with its link-layer option.
constexpr std::size_t discovery_bytes_max = ethernet_bytes + ipv6_bytes + 32;

// The IP and MAC address of a host on the link.
struct Neighbour {
  IpAddress address;
  MacAddress mac;
};

// Writes an ARP request (IPv4) or a neighbor solicitation (IPv6) for `target_address`. `own` is the
// sender and must have the same address family. Returns the frame's size in bytes.
std::size_t write_request(MutableBytes buffer, const Neighbour& own,
                          const IpAddress& target_address);

// The result of read_discovery().
struct Discovered {
  // The sender's addresses, if the frame carries valid ones.
  std::optional<Neighbour> sender;
  // True if the frame is a request for `own.address`. `sender` is then set, and the caller should
  // reply with write_answer().
  bool targets_own_address = false;
};
// Parses an ARP or neighbor discovery frame received by the host `own`. Returns nullopt for any
// other frame, and for an invalid length, hop limit (not 255) or checksum.
std::optional<Discovered> read_discovery(Bytes frame, const Neighbour& own);
// Writes the ARP reply or neighbor advertisement from `own` to `requester`. Returns the frame's
// size in bytes.
std::size_t write_answer(MutableBytes buffer, const Neighbour& own, const Neighbour& requester);

}  // namespace starling::io
