// Compares addresses and endpoints regardless of how an IPv4 address is encoded.
//
// On the wire, an IPv4 address has 4 bytes or is mapped into 16 (::ffff:a.b.c.d), the form that the
// Go agent advertises by default. IpAddress preserves the received form, so use these functions to
// test whether two values refer to the same host or port.
#pragma once

#include <array>

#include "wire/base/types.h"

namespace starling {

// Whether `address` is an IPv4-mapped IPv6 address.
inline bool is_mapped_ipv4(const IpAddress& address) {
  constexpr std::array<std::byte, 12> prefix{
      {{}, {}, {}, {}, {}, {}, {}, {}, {}, {}, std::byte{0xff}, std::byte{0xff}}};
  const Bytes raw = address.bytes();
  return raw.size() == 16 && equal(raw.first(prefix.size()), prefix);
}

// Returns the 4-byte form of an IPv4 address. Returns other addresses unchanged.
inline IpAddress unmapped(const IpAddress& address) {
  return is_mapped_ipv4(address) ? IpAddress(address.bytes().last(4)) : address;
}

inline bool same_endpoint(const Endpoint& one, const Endpoint& other) {
  return one == other ||
         (one.port == other.port && unmapped(one.address) == unmapped(other.address));
}

}  // namespace starling
