// Formats addresses as Serf prints them.
#pragma once

#include <optional>
#include <string>

#include "wire/base/types.h"

namespace starling::member {

// Formats an address like Go's net.IP.String. IPv4 and IPv4-mapped addresses are dotted, and an
// empty address is "<nil>".
std::string format_address(const IpAddress& address);
// Formats an endpoint as "1.2.3.4:7946" or "[::1]:7946", or as ":7946" if its address is empty.
std::string format_endpoint(const Endpoint& endpoint);
// Parses the result of format_endpoint(). Returns nullopt for a host name, and for port 0.
std::optional<Endpoint> numeric_endpoint(std::string_view text);

}  // namespace starling::member
