// The host's own addresses, and the choice of one to advertise (protocol/memberlist section 16).
//
// All functions are thread-safe.
#pragma once

#include <expected>
#include <span>
#include <string>
#include <vector>

#include "node/options.h"
#include "wire/base/types.h"

namespace starling::io {

struct InterfaceAddress {
  std::string interface;
  IpAddress address;
};
// Returns the interface for an address label. The system reports labels such as "eth0:vip", which
// start with the interface name.
std::string interface_of_label(std::string_view label);
// Returns the addresses of all interfaces that are up, or of all.
std::vector<InterfaceAddress> interface_addresses(bool only_up = true);

// Returns true for a bridge of containers or VMs, which often has the same address on every host.
bool is_guest_bridge(std::string_view interface);

// Returns true if `endpoint` is a local endpoint on which a node bound to `bound` listens.
bool listens_at(const Endpoint& bound, const Endpoint& endpoint,
                std::span<const InterfaceAddress> interfaces);

struct Advertised {
  Endpoint endpoint;
  std::string warning;  // for the console; may be empty
};
// Returns the endpoint to advertise to peers. The first case that applies wins:
// - the bound address, unless it is a wildcard;
// - the source address of the route to the first of `seeds` that has one, except on loopback,
//   and preferably not to this host;
// - if bound to ::, an IPv6 address of the host;
// - a private IPv4 address, or else a private IPv6 address;
// - with a warning, the only public IPv4 address, or on an IPv6-only host a public IPv6 address.
// The last three cases ignore the bridges of containers and VMs, if there is another address.
// A selected IPv4 address has Go's 16-byte form. The error names the flags to set.
std::expected<Advertised, std::string> advertised(const Endpoint& bound,
                                                  std::span<const InterfaceAddress> interfaces,
                                                  std::span<const IpAddress> seeds = {});

// Returns the addresses of join targets, for advertised(). Resolves names only if no target is
// numeric, and blocks for at most two seconds. Skips commands and the names that do not resolve.
std::vector<IpAddress> seed_addresses(const node::Options& options);

}  // namespace starling::io
