#include "agent/dns/addresses.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>

#include "agent/dns/srv_lookup.h"
#include "io/address.h"

namespace starling::agent {

std::optional<IpAddress> parse_address(std::string_view text) {
  const auto parsed = io::address_from(text);
  if (!parsed || parsed->zone != io::Zone::none) return std::nullopt;
  return parsed->endpoint.address;
}

std::expected<HostPort, std::string> split_host_port(std::string_view text) {
  const auto wrong = [&](std::string_view why) {
    return std::unexpected("address " + std::string(text) + ": " + std::string(why));
  };
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return wrong("missing port in address");
  std::string_view host = text.substr(0, colon);
  if (text.starts_with('[')) {
    const std::size_t end = text.find(']');
    if (end == std::string_view::npos) return wrong("missing ']' in address");
    if (end + 1 == text.size()) return wrong("missing port in address");
    if (end + 1 != colon) {
      return wrong(text[end + 1] == ':' ? "too many colons in address" : "missing port in address");
    }
    host = text.substr(1, end - 1);
  } else if (host.find(':') != std::string_view::npos) {
    return wrong("too many colons in address");
  }
  if (host.find_first_of("[]") != std::string_view::npos) {
    return wrong("unexpected bracket in address");
  }
  return HostPort{std::string(host), std::string(text.substr(colon + 1))};
}

std::expected<HostPort, std::string> split_with_default(std::string_view text,
                                                        std::uint16_t default_port) {
  const std::string port = std::to_string(default_port);
  if (parse_address(text)) return HostPort{std::string(text), port};
  if (text.starts_with('[') && text.ends_with(']')) {
    return HostPort{std::string(text.substr(1, text.size() - 2)), port};
  }
  if (text.find(':') == std::string_view::npos) return HostPort{std::string(text), port};
  return split_host_port(text);
}

std::expected<std::uint16_t, std::string> parse_port(std::string_view text) {
  unsigned value = 0;
  const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || at != text.data() + text.size() || value > UINT16_MAX) {
    return std::unexpected("address " + std::string(text) + ": invalid port");
  }
  return static_cast<std::uint16_t>(value);
}

namespace {

// Detects legacy IPv4 notations: the C library reads 127.0.0.010 as 127.0.0.8 and 1.2.3 as 1.2.0.3.
// Go treats them as host names, which never resolve.
bool is_address_shorthand(const std::string& name) {
  in_addr address{};
  return inet_aton(name.c_str(), &address) != 0;
}

}  // namespace

std::expected<std::vector<IpAddress>, std::string> resolve(std::string_view host) {
  if (const std::optional<IpAddress> literal = parse_address(host)) return std::vector{*literal};
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_ADDRCONFIG;
  addrinfo* found = nullptr;
  const std::string name(host);
  const int failure = name.empty() || is_address_shorthand(name)
                          ? EAI_NONAME
                          : getaddrinfo(name.c_str(), nullptr, &hints, &found);
  if (failure != 0) {
    const bool unknown = failure == EAI_NONAME || failure == EAI_NODATA;
    return std::unexpected("lookup " + name + ": " +
                           (unknown ? "no such host" : gai_strerror(failure)));
  }
  std::vector<IpAddress> addresses;
  for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
    sockaddr_storage storage{};
    std::memcpy(&storage, entry->ai_addr, std::min<std::size_t>(entry->ai_addrlen, sizeof storage));
    const IpAddress address = io::to_endpoint(storage).address;
    if (address.empty() || std::ranges::find(addresses, address) != addresses.end()) continue;
    addresses.push_back(address);
  }
  freeaddrinfo(found);
  if (addresses.empty()) return std::unexpected("lookup " + name + ": no such host");
  return addresses;
}

std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port) {
  JoinTarget target{.text = std::string(text), .node_name = {}, .endpoints = {}};
  std::string_view host_port = text;
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    target.node_name = text.substr(0, slash);
    host_port = text.substr(slash + 1);
    if (target.node_name.empty()) return std::unexpected("empty node name provided");
  }
  const auto parts = split_with_default(host_port, default_port);
  if (!parts) return std::unexpected(parts.error());
  const auto port = parse_port(parts->port);
  if (!port) return std::unexpected(port.error());
  if (is_service_name(parts->host)) {
    const auto records = look_up_service(parts->host);
    if (!records) return std::unexpected(records.error());
    std::string failure;
    for (const ServiceEndpoint& each : *records) {
      const auto found = resolve(each.host);
      if (!found) failure = found.error();
      for (const IpAddress& address : found.value_or(std::vector<IpAddress>{})) {
        target.endpoints.push_back({address, each.port});
      }
    }
    if (target.endpoints.empty()) return std::unexpected(failure);
    return target;
  }
  const auto addresses = resolve(parts->host);
  if (!addresses) return std::unexpected(addresses.error());
  for (const IpAddress& address : *addresses) target.endpoints.push_back({address, *port});
  return target;
}

}  // namespace starling::agent
