// The node's bind and advertise addresses. protocol/serf section 16.1, protocol/memberlist section
// 16.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "agent/config/config.h"
#include "io/advertise.h"

namespace starling::agent {

inline constexpr std::uint16_t gossip_port = 7946;

struct NodeAddresses {
  Endpoint bind;
  std::optional<Endpoint> advertise;  // as configured
  bool follows_seeds = false;         // the route to the seeds decides the advertised address
  std::vector<IpAddress> seeds;       // only then
  std::string note;                   // "Using interface 'I' address 'A'", or empty
};
// Determines the addresses from -bind, -advertise and -iface. The error is a message for the
// console.
std::expected<NodeAddresses, std::string> node_addresses(
    const Config& config, std::span<const io::InterfaceAddress> interfaces);

// Returns the configured advertise address, or else the choice of io::advertised().
std::expected<io::Advertised, std::string> advertised(
    const NodeAddresses& addresses, const Endpoint& bound,
    std::span<const io::InterfaceAddress> interfaces);

}  // namespace starling::agent
