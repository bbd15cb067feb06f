#include "agent/config/node_addresses.h"

#include <algorithm>

#include <net/if.h>

#include "agent/base/dns/addresses.h"
#include "io/address.h"
#include "io/bind.h"

namespace starling::agent {

std::expected<NodeAddresses, std::string> node_addresses(
    const Config& config, std::span<const io::InterfaceAddress> interfaces) {
  NodeAddresses addresses;
  const auto bind = io::resolve_endpoint(config.bind, gossip_port);
  if (!bind) return std::unexpected("Invalid bind address: " + bind.error());
  addresses.bind = *bind;
  if (!config.advertise.empty()) {
    const auto advertise = io::resolve_endpoint(config.advertise, gossip_port);
    if (!advertise) return std::unexpected("Invalid advertise address: " + advertise.error());
    if (io::is_wildcard(advertise->address)) {
      return std::unexpected("Invalid advertise address: peers cannot reach " + config.advertise +
                             "; set an address of this host, or omit -advertise");
    }
    addresses.advertise = *advertise;
  }
  addresses.follows_seeds =
      config.interface.empty() && !addresses.advertise && io::is_wildcard(bind->address);
  if (addresses.follows_seeds) addresses.seeds = io::seed_addresses(config);
  if (config.interface.empty()) return addresses;

  std::vector<IpAddress> own;
  for (const io::InterfaceAddress& entry : interfaces) {
    if (entry.interface == config.interface) own.push_back(entry.address);
  }
  if (own.empty() && if_nametoindex(config.interface.c_str()) == 0) {
    return std::unexpected("Invalid network interface: " + config.interface +
                           ": no such network interface");
  }
  if (addresses.bind.address == IpAddress::v4(0, 0, 0, 0)) {
    std::erase_if(own, [](const IpAddress& address) { return io::is_link_local(address); });
    if (own.empty()) {
      return std::unexpected("Interface '" + config.interface + "' has no addresses");
    }
    addresses.bind.address = own.front();
    addresses.note =
        "Using interface '" + config.interface + "' address '" + format_address(own.front()) + "'";
  } else if (std::ranges::find(own, addresses.bind.address) == own.end()) {
    return std::unexpected("Interface '" + config.interface + "' has no '" +
                           format_address(addresses.bind.address) + "' address");
  }
  return addresses;
}

std::expected<io::Advertised, std::string> advertised(
    const NodeAddresses& addresses, const Endpoint& bound,
    std::span<const io::InterfaceAddress> interfaces) {
  if (addresses.advertise) return io::Advertised{*addresses.advertise, ""};
  return io::advertised(bound, interfaces, addresses.seeds);
}

}  // namespace starling::agent
