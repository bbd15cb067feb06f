// Parses and resolves addresses in the syntax of Go's net package, with its error messages.
//
// Resolving a name may block for seconds. All functions are thread-safe.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "wire/base/types.h"

namespace starling::io {

// A literal IPv4 (4 bytes) or IPv6 (16 bytes) address.
std::optional<IpAddress> parse_address(std::string_view text);

struct HostPort {
  std::string host;
  std::string port;  // a number or empty
};
// "host:port" or "[v6]:port"; the port may be empty. Errors as Go's net.SplitHostPort, e.g.
// "address x: missing port in address".
std::expected<HostPort, std::string> split_host_port(std::string_view text);

// Accepts "host", "host:port", "[v6]", "v6" and "[v6]:port". A missing port becomes `default_port`.
std::expected<HostPort, std::string> split_with_default(std::string_view text,
                                                        std::uint16_t default_port);

// Parses a port from 0 to 65535. The error is Go's, e.g. "address 99999: invalid port".
std::expected<std::uint16_t, std::string> parse_port(std::string_view text);
// Like parse_port(), but also accepts a TCP service name from /etc/services.
std::expected<std::uint16_t, std::string> resolve_port(const std::string& text);

// Returns the addresses of a literal or host name, in the resolver's order, without duplicates.
// Blocks. The error is "lookup HOST: no such host" or the resolver's own text.
std::expected<std::vector<IpAddress>, std::string> resolve(std::string_view host);

// Resolves the forms that split_with_default() accepts, to at least one endpoint. Blocks.
std::expected<std::vector<Endpoint>, std::string> resolve_endpoints(std::string_view text,
                                                                    std::uint16_t default_port);
// Resolves a local address in the same way, preferring IPv4. An empty host is 0.0.0.0, and the
// port may be a service name. Blocks.
std::expected<Endpoint, std::string> resolve_endpoint(std::string_view text,
                                                      std::uint16_t default_port);

}  // namespace starling::io
