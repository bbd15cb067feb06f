// Parses, formats and resolves network addresses for flags, join targets and Serf's output.
//
// protocol/serf sections 8 and 16.1. Resolving a name may block for seconds, so the control thread
// calls resolve() only during startup and uses Resolver (resolver.h) afterward.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/base/member_names.h"
#include "member/base/address_text.h"
#include "member/base/join_target.h"
#include "wire/base/types.h"

namespace starling::agent {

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

// Returns the addresses of a literal or host name, in the resolver's order, without duplicates.
// Blocks. The error is "lookup HOST: no such host" or the resolver's own text.
std::expected<std::vector<IpAddress>, std::string> resolve(std::string_view host);

// Resolves a join target: "host", "host:port" or "name/host:port". A service name
// ("_serf._tcp.example.com") expands to all its SRV records (srv_lookup.h), each with its own port.
std::expected<JoinTarget, std::string> resolve_join_target(std::string_view text,
                                                           std::uint16_t default_port);

}  // namespace starling::agent
