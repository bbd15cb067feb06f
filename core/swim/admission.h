// AllowList: the networks from which members are accepted (protocol/memberlist section 19).
//
// A value type, filled from the configuration at startup. An empty list allows every address.
// IPv4-mapped IPv6 addresses match IPv4 networks.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "wire/base/types.h"

namespace starling {

class AllowList {
 public:
  static constexpr std::size_t networks_max = 64;

  // Adds a network such as "10.0.0.0/8" or "fd00::/8". Returns false if `cidr` is invalid or the
  // list is full.
  bool add(std::string_view cidr);

  bool allows(const IpAddress& address) const { return empty() || matches_any(address); }
  bool empty() const { return count_ == 0; }
  std::size_t size() const { return count_; }

 private:
  struct Network {
    IpAddress base;  // 4 or 16 bytes, host bits zero
    std::uint8_t bits = 0;
  };
  bool matches_any(const IpAddress& address) const;
  static std::optional<Network> parse(std::string_view cidr);
  static bool contains(const Network& network, const IpAddress& address);

  std::array<Network, networks_max> networks_{};
  std::size_t count_ = 0;
};

}  // namespace starling
