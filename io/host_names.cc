#include "io/host_names.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>

#include "io/address.h"

namespace starling::io {

std::optional<IpAddress> parse_address(std::string_view text) {
  const auto parsed = address_from(text);
  if (!parsed || parsed->zone != Zone::none) return std::nullopt;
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

std::expected<std::uint16_t, std::string> resolve_port(const std::string& text) {
  auto number = parse_port(text);
  if (number) return number;
  servent entry{};
  servent* found = nullptr;
  std::array<char, 1024> names;
  getservbyname_r(text.c_str(), "tcp", &entry, names.data(), names.size(), &found);
  if (found == nullptr) return number;
  return ntohs(static_cast<std::uint16_t>(found->s_port));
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
    const IpAddress address = to_endpoint(storage).address;
    if (address.empty() || std::ranges::find(addresses, address) != addresses.end()) continue;
    addresses.push_back(address);
  }
  freeaddrinfo(found);
  if (addresses.empty()) return std::unexpected("lookup " + name + ": no such host");
  return addresses;
}

std::expected<std::vector<Endpoint>, std::string> resolve_endpoints(std::string_view text,
                                                                    std::uint16_t default_port) {
  const auto parts = split_with_default(text, default_port);
  if (!parts) return std::unexpected(parts.error());
  const auto port = parse_port(parts->port);
  if (!port) return std::unexpected(port.error());
  const auto addresses = resolve(parts->host);
  if (!addresses) return std::unexpected(addresses.error());
  std::vector<Endpoint> endpoints;
  for (const IpAddress& address : *addresses) endpoints.push_back({address, *port});
  return endpoints;
}

std::expected<Endpoint, std::string> resolve_endpoint(std::string_view text,
                                                      std::uint16_t default_port) {
  const auto parts = split_with_default(text, default_port);
  if (!parts) return std::unexpected(parts.error());
  const auto port = resolve_port(parts->port);
  if (!port) return std::unexpected(port.error());
  if (parts->host.empty()) return Endpoint{IpAddress::v4(0, 0, 0, 0), *port};
  const auto found = resolve(parts->host);
  if (!found) return std::unexpected(found.error());
  const auto ipv4 =
      std::ranges::find_if(*found, [](const IpAddress& a) { return a.bytes().size() == 4; });
  return Endpoint{ipv4 == found->end() ? found->front() : *ipv4, *port};
}

}  // namespace starling::io
