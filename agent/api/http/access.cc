#include "agent/api/http/access.h"

#include <algorithm>

#include "agent/base/dns/addresses.h"
#include "core/base/endpoint.h"
#include "node/member/base/go_text.h"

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

bool HttpAccess::is_listed_host(std::string_view host) const {
  const std::string name = host_header_name(host);
  return std::ranges::any_of(rules_.hosts,
                             [&](const std::string& other) { return to_lower(other) == name; });
}

// The scheme is not compared, because a proxy may terminate TLS.
bool HttpAccess::is_foreign_origin(const ClientHeaders& client) const {
  if (client.origin.empty()) return false;
  const std::size_t separator = client.origin.find("://");
  if (separator == std::string_view::npos) return true;
  const std::string_view authority = client.origin.substr(separator + 3);
  return to_lower(authority) != to_lower(client.host) && !is_listed_host(authority);
}

bool HttpAccess::is_allowed_host(std::string_view host) const {
  if (host.empty()) return true;  // not a browser: browsers always send Host
  const std::string name = host_header_name(host);
  if (name == "localhost" || is_listed_host(host)) return true;
  const auto address = io::parse_address(name);
  return address && is_loopback(*address);
}

HttpAccess::Decision HttpAccess::authorize(Privilege required, const ClientHeaders& client) const {
  const auto refused = [](HttpResponse response) {
    return Decision{.refusal = std::move(response), .token = std::nullopt};
  };
  if (loopback_ && !is_allowed_host(client.host)) {
    return refused(http_error(403, "Host header not allowed: add the name to http_hosts"));
  }
  // A browser sends no Origin for an image or a frame. Links to the web page must keep working.
  const bool other_site = client.fetch_site == "cross-site" || client.fetch_site == "same-site";
  if (is_foreign_origin(client) || (other_site && required != Privilege::none)) {
    return refused(
        http_error(403, "cross-origin request not allowed: add a proxy's name to http_hosts"));
  }
  if (required == Privilege::none || (required == Privilege::read && loopback_)) return {};
  if (required == Privilege::admin && rules_.read_only) {
    return refused(http_error(403, permission_error(true)));
  }
  if (rules_.tokens.highest() < required) {
    return refused(http_error(403, "token required, but the agent has no http_auth_file"));
  }
  const std::string_view presented = client.authorization;
  if (presented.size() <= scheme.size() || to_lower(presented.substr(0, scheme.size())) != scheme) {
    return refused(unauthorized("token required: send 'Authorization: Bearer TOKEN'"));
  }
  return {.refusal = std::nullopt,
          .token = std::string(trim_space(presented.substr(scheme.size())))};
}

HttpResponse HttpAccess::wrong_token() {
  return unauthorized("invalid token");
}

}  // namespace starling::agent
