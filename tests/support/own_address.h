// Returns a loopback address unique to this process. Other processes neither send to it nor take a
// port that a test has released and needs again.
#pragma once

#include <unistd.h>

#include <cstdint>

#include "wire/base/types.h"

namespace starling::test {

inline IpAddress own_address() {
  const auto process = static_cast<std::uint32_t>(::getpid());  // 22 bits at most
  const auto octet = [&](int shift) { return static_cast<std::uint8_t>(process >> shift); };
  const auto high = static_cast<std::uint8_t>(64 | (octet(16) & 63));
  return IpAddress::v4(127, high, octet(8), octet(0));
}

}  // namespace starling::test
