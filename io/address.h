// Conversions between Endpoint, the kernel's sockaddr and text.
//
// Addresses are numeric only: no function here resolves a host name. All functions are thread-safe.
#pragma once

#include <sys/socket.h>

#include <optional>
#include <string>
#include <string_view>

#include "core/base/endpoint.h"

namespace starling::io {

// A socket address in the form that system calls take.
struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t bytes = 0;  // length of the address in `storage`

  // Returns `storage` as a sockaddr. The pointer is valid as long as this object.
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
};

// The index of the network interface (scope id) for link-local IPv6 addresses.
enum class Zone : std::uint32_t { none = 0 };

using starling::unmapped;  // core/base/endpoint.h
// Returns the 16-byte form of a 4-byte address.
IpAddress mapped(const IpAddress& ipv4);
// Returns true for addresses in fe80::/10, which are unreachable without a zone.
bool is_link_local(const IpAddress& address);

// Returns AF_INET for IPv4 and IPv4-mapped addresses, and AF_INET6 otherwise.
int family_of(const IpAddress& address);

// Writes `endpoint` to `out` for use with a socket of `family` (AF_INET or AF_INET6). An
// IPv4-mapped address is unmapped for an IPv4 socket, and an IPv4 address is mapped for an IPv6
// socket. `zone` applies only to link-local addresses. Returns false, leaving `out` unchanged, if
// the address is empty, or if it is IPv6 and `family` is AF_INET.
bool to_socket_address(const Endpoint& endpoint, int family, Zone zone, SocketAddress& out);
// Converts a socket address. IPv4 and IPv4-mapped addresses yield the 4-byte form, and the zone is
// dropped. Returns an empty Endpoint for families other than AF_INET and AF_INET6.
Endpoint to_endpoint(const sockaddr_storage& address);

// Formats an endpoint: "1.2.3.4:7946" or "[::1]:7946".
std::string to_text(const Endpoint& endpoint);
// Formats an address: "1.2.3.4" or "::1". Returns "" for an empty address.
std::string to_text(const IpAddress& address);

// A parsed endpoint and the zone that followed its '%', if any.
struct ZonedEndpoint {
  Endpoint endpoint;
  Zone zone = Zone::none;
};
// Parses an address without a port: "1.2.3.4", "::1" or "fe80::1%eth0". The zone is an interface
// name or index. The result has port 0. Returns nullopt for malformed text, an unknown interface
// name, or a zone on an IPv4 address.
std::optional<ZonedEndpoint> address_from(std::string_view text);
// Parses "1.2.3.4:7946", "[::1]:7946" or "[fe80::1%eth0]:7946". Uses `port_default` if `text` has
// no port. Returns nullopt if the address is invalid or the port is not a number from 0 to 65535.
std::optional<ZonedEndpoint> endpoint_from(std::string_view text, std::uint16_t port_default);

}  // namespace starling::io
