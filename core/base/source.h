// A source: the addresses that one machine can surely use. Connections are counted by their
// sender's source.
//
// An IPv4 address, or the /64 network of an IPv6 address, of which every host may use all. Pure.
#pragma once

#include <array>

#include "core/base/endpoint.h"

namespace starling {

// IPv4 addresses that are mapped into IPv6 count as IPv4.
inline IpAddress source_of(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const Bytes raw = plain.bytes();
  if (raw.size() != 16) return plain;
  std::array<std::byte, 16> network{};
  std::ranges::copy(raw.first(8), network.begin());
  return IpAddress(network);
}

}  // namespace starling
