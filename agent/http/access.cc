#include "agent/http/access.h"

#include <algorithm>

#include "agent/dns/addresses.h"
#include "agent/rpc/auth_throttle.h"
#include "core/base/endpoint.h"
#include "member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view scheme = "bearer ";

HttpResponse unauthorized(std::string_view text) {
  HttpResponse response = http_error(401, text);
  response.headers.emplace_back("WWW-Authenticate", "Bearer");
  return response;
}

// Returns the lowercase name in a Host header, without the port and without IPv6 brackets.
std::string host_header_name(std::string_view host) {
  const auto parts = io::split_with_default(host, 0);
  return to_lower(parts ? parts->host : std::string(host));
}

}  // namespace

bool is_loopback(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const Bytes bytes = plain.bytes();
  if (bytes.size() == 4) return bytes[0] == std::byte{127};
  return bytes.size() == 16 && bytes[15] == std::byte{1} &&
         std::ranges::all_of(bytes.first(15), [](std::byte octet) { return octet == std::byte{}; });
}

bool HttpAccess::is_allowed_host(std::string_view host) const {
  if (host.empty()) return true;  // not a browser: browsers always send Host
  const std::string name = host_header_name(host);
  if (name == "localhost") return true;
  const auto is_this = [&](const std::string& other) { return to_lower(other) == name; };
  if (std::ranges::any_of(rules_.hosts, is_this)) return true;
  const auto address = io::parse_address(name);
  return address && is_loopback(*address);
}

HttpAccess::Decision HttpAccess::authorize(HttpPermission right,
                                           const ClientHeaders& client) const {
  const auto refused = [](HttpResponse response) {
    return Decision{.refusal = std::move(response), .token = std::nullopt};
  };
  if (loopback_ && !is_allowed_host(client.host)) {
    return refused(http_error(403, "Host header not allowed: add the name to http_hosts"));
  }
  const bool no_token_needed =
      right == HttpPermission::open || (right == HttpPermission::reader && loopback_);
  if (no_token_needed) return {};
  if (rules_.token.empty()) {
    return refused(http_error(403, "token required, but the agent has no http_auth_file"));
  }
  const std::string_view presented = client.authorization;
  if (presented.size() <= scheme.size() || to_lower(presented.substr(0, scheme.size())) != scheme) {
    return refused(unauthorized("token required: send 'Authorization: Bearer TOKEN'"));
  }
  return {.refusal = std::nullopt,
          .token = std::string(trim_space(presented.substr(scheme.size())))};
}

bool HttpAccess::is_token(std::string_view presented) const {
  return !rules_.token.empty() && same_token(presented, rules_.token);
}

HttpResponse HttpAccess::wrong_token() {
  return unauthorized("invalid token");
}

}  // namespace starling::agent
