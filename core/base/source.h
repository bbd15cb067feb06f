// Maps an address to its source, the unit for per-sender connection limits.
//
// A source is the range of addresses that one machine can be assumed to control: a single IPv4
// address, or an IPv6 /64 network.
#pragma once

#include <array>

#include "core/base/endpoint.h"

namespace starling {

// IPv4-mapped IPv6 addresses count as IPv4.
inline IpAddress source_of(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const Bytes raw = plain.bytes();
  if (raw.size() != 16) return plain;
  std::array<std::byte, 16> network{};
  std::ranges::copy(raw.first(8), network.begin());
  return IpAddress(network);
}

}  // namespace starling
