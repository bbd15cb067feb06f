#include "agent/base/dns/addresses.h"

#include <algorithm>
#include <cctype>

#include "agent/base/dns/srv_lookup.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

struct JoinAddress {
  std::string node_name;
  std::string host;
  std::uint16_t port = 0;
};

std::expected<JoinAddress, std::string> parse_join_address(std::string_view text,
                                                           std::uint16_t default_port) {
  if (join_command_of(text)) {
    return std::unexpected("exec= is allowed only in the agent's -join and -retry-join");
  }
  std::string node_name;
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    if (slash == 0) return std::unexpected("empty node name provided");
    node_name = text.substr(0, slash);
    text.remove_prefix(slash + 1);
  }
  const auto parts = io::split_with_default(text, default_port);
  if (!parts) return std::unexpected(parts.error());
  const auto port = io::parse_port(parts->port);
  if (!port) return std::unexpected(port.error());
  return JoinAddress{node_name, parts->host, *port};
}

bool is_host_name(std::string_view host) {
  const auto allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
  };
  const bool numeric = host.find_first_not_of("0123456789.") == std::string_view::npos;
  return !numeric && std::ranges::all_of(host, allowed);
}

// The target of an SRV record is absolute, so a search domain must not take precedence. /etc/hosts
// matches only the name without the final dot.
std::expected<std::vector<IpAddress>, std::string> resolve_srv_target(const std::string& host) {
  auto found = io::resolve(host + ".");
  return found ? found : io::resolve(host);
}

}  // namespace

io::Zone zone_of(std::string_view host_port) {
  const auto parts = io::split_host_port(host_port);
  if (!parts) return io::Zone::none;
  return io::address_from(parts->host).value_or(io::ZonedEndpoint()).zone;
}

std::optional<std::string_view> join_command_of(std::string_view target) {
  constexpr std::string_view prefix = "exec=";
  if (!target.starts_with(prefix)) return std::nullopt;
  return target.substr(prefix.size());
}

std::optional<std::string> validate_join_address(std::string_view text) {
  const auto parts = parse_join_address(text, 1);
  if (!parts) return printable(parts.error());
  if (parts->port == 0 && !is_service_name(parts->host)) return "the port is 0";
  if (io::parse_address(parts->host) || is_host_name(parts->host)) return std::nullopt;
  return "not an IP address or a host name";
}

std::optional<std::string> validate_join_entry(std::string_view text) {
  if (const auto command = join_command_of(text)) {
    if (trim_space(*command).empty()) return "\"exec=\": the command is empty";
    return std::nullopt;
  }
  if (const std::size_t at = text.find("provider="); at != std::string_view::npos) {
    // The other arguments may contain credentials.
    const std::string provider = printable(text.substr(at, text.find_first_of(" \t\n", at) - at));
    return "\"" + provider + " ...\": cloud providers are not built in; install go-discover and " +
           "use \"exec=discover -q addrs " + provider + " ...\"";
  }
  const auto error = validate_join_address(text);
  if (!error) return std::nullopt;
  return go_quote(text) + ": " + *error +
         "; use one host, host:port, [v6]:port, SRV name or exec=COMMAND per entry";
}

std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port) {
  const auto parts = parse_join_address(text, default_port);
  if (!parts) return std::unexpected(parts.error());
  JoinTarget target{.text = std::string(text), .node_name = parts->node_name, .endpoints = {}};
  if (is_service_name(parts->host)) {
    const auto records = look_up_service(parts->host);
    if (!records) return std::unexpected(records.error());
    std::string failure;
    for (const ServiceEndpoint& each : *records) {
      const auto found = resolve_srv_target(each.host);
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
  for (const IpAddress& address : *addresses) target.endpoints.push_back({address, parts->port});
  return target;
}

}  // namespace starling::agent
