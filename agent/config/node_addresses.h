// The node's bind and advertise addresses. protocol/serf section 16.1, protocol/memberlist section
// 16.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/config/config.h"
#include "wire/base/types.h"

namespace starling::agent {

inline constexpr std::uint16_t gossip_port = 7946;

// Resolves "host", "host:port", "[v6]" or "[v6]:port", preferring IPv4. Blocks.
std::expected<Endpoint, std::string> resolve_endpoint(std::string_view text);

struct InterfaceAddress {
  std::string interface;
  IpAddress address;
};
// Returns the interface for an address label. The system reports labels such as "eth0:vip", which
// start with the interface name.
std::string interface_of_label(std::string_view label);
// Returns the addresses of all interfaces that are up.
std::vector<InterfaceAddress> interface_addresses();

struct NodeAddresses {
  Endpoint bind;
  std::optional<Endpoint> advertise;  // as configured
  std::string note;                   // "Using interface 'I' address 'A'", or empty
};
// Determines the addresses from -bind, -advertise and -iface. The error is a message for the
// console.
std::expected<NodeAddresses, std::string> node_addresses(
    const Config& config, std::span<const InterfaceAddress> interfaces);

// Returns true if `endpoint` is a local endpoint on which a node bound to `bound` listens.
bool listens_at(const Endpoint& bound, const Endpoint& endpoint,
                std::span<const InterfaceAddress> interfaces);

struct Advertised {
  Endpoint endpoint;
  std::string warning;  // for the console; may be empty
};
// Returns the endpoint to advertise to peers. The first case that applies wins:
// - the configured advertise address;
// - the bound address, unless it is a wildcard;
// - if bound to ::, an IPv6 address of the host;
// - a private IPv4 address of the host, or else its only routable one, in Go's 16-byte form.
// The error names the flags to set.
std::expected<Advertised, std::string> advertised(const NodeAddresses& addresses,
                                                  const Endpoint& bound,
                                                  std::span<const InterfaceAddress> interfaces);

}  // namespace starling::agent
