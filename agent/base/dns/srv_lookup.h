// Looks up a service's endpoints in DNS SRV records (RFC 2782).
//
// Blocks until the name servers respond; called from Resolver's threads. Returns at most
// srv_endpoints_max endpoints, ordered by priority and then by descending weight.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent {

struct ServiceEndpoint {
  std::string host;
  std::uint16_t port = 0;
  std::uint16_t priority = 0;
  std::uint16_t weight = 0;
};
inline constexpr std::size_t srv_endpoints_max = 64;

// Returns true if `host` has the form "_service._proto" or "_service._proto.domain".
bool is_service_name(std::string_view host);

// Queries `server`, or the system's name servers, with the search domains and ndots of resolv.conf.
// The error has the form of other lookup errors: "lookup _serf._tcp.example.com: no such host".
std::expected<std::vector<ServiceEndpoint>, std::string> look_up_service(
    const std::string& name, std::optional<Endpoint> server = std::nullopt);

// Returns the endpoints in a DNS answer, or nullopt if it is malformed.
std::optional<std::vector<ServiceEndpoint>> read_service_answer(Bytes answer);

}  // namespace starling::agent
