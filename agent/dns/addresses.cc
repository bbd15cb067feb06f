#include "agent/dns/addresses.h"

#include "agent/dns/srv_lookup.h"
#include "io/address.h"

namespace starling::agent {

std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port) {
  JoinTarget target{.text = std::string(text), .node_name = {}, .endpoints = {}};
  std::string_view host_port = text;
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    target.node_name = text.substr(0, slash);
    host_port = text.substr(slash + 1);
    if (target.node_name.empty()) return std::unexpected("empty node name provided");
  }
  const auto parts = io::split_with_default(host_port, default_port);
  if (!parts) return std::unexpected(parts.error());
  const auto port = io::parse_port(parts->port);
  if (!port) return std::unexpected(port.error());
  if (is_service_name(parts->host)) {
    const auto records = look_up_service(parts->host);
    if (!records) return std::unexpected(records.error());
    std::string failure;
    for (const ServiceEndpoint& each : *records) {
      const auto found = io::resolve(each.host);
      if (!found) failure = found.error();
      for (const IpAddress& address : found.value_or(std::vector<IpAddress>{})) {
        target.endpoints.push_back({address, each.port});
      }
    }
    if (target.endpoints.empty()) return std::unexpected(failure);
    return target;
  }
  const auto addresses = io::resolve(parts->host);
  if (!addresses) return std::unexpected(addresses.error());
  for (const IpAddress& address : *addresses) target.endpoints.push_back({address, *port});
  return target;
}

}  // namespace starling::agent
