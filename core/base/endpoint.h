// Places: where an address leads, however it is written.
//
// An IPv4 address stands on the wire in four bytes, or mapped into sixteen (::ffff:a.b.c.d), as
// Go's default agent advertises it. IpAddress keeps what was said; who asks whether two are one
// host, or one port of it, asks here. Pure.
#pragma once

#include <array>

#include "wire/base/types.h"

namespace starling {

// An IPv4 address in sixteen bytes.
inline bool is_mapped_ipv4(const IpAddress& address) {
  constexpr std::array<std::byte, 12> prefix{
      {{}, {}, {}, {}, {}, {}, {}, {}, {}, {}, std::byte{0xff}, std::byte{0xff}}};
  const Bytes raw = address.bytes();
  return raw.size() == 16 && equal(raw.first(prefix.size()), prefix);
}

// 4 bytes where the address is IPv4 in either form; otherwise unchanged.
inline IpAddress unmapped(const IpAddress& address) {
  return is_mapped_ipv4(address) ? IpAddress(address.bytes().last(4)) : address;
}

inline bool same_place(const Endpoint& one, const Endpoint& other) {
  return one == other ||
         (one.port == other.port && unmapped(one.address) == unmapped(other.address));
}

}  // namespace starling
