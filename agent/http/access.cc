#include "agent/http/access.h"

#include <algorithm>

#include "agent/base/go_text.h"
#include "agent/dns/addresses.h"
#include "agent/rpc/auth_throttle.h"
#include "core/base/endpoint.h"

namespace starling::agent {
namespace {

constexpr std::string_view scheme = "bearer ";

HttpAnswer token_wanted(std::string_view text) {
  HttpAnswer answer = http_error(401, text);
  answer.headers.emplace_back("WWW-Authenticate", "Bearer");
  return answer;
}

// Returns the lowercase name in a Host header, without the port and without IPv6 brackets.
std::string name_in(std::string_view host) {
  const auto parts = split_with_default(host, 0);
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

bool HttpAccess::is_own_name(std::string_view host) const {
  if (host.empty()) return true;  // not a browser: browsers always send Host
  const std::string name = name_in(host);
  if (name == "localhost") return true;
  const auto is_this = [&](const std::string& other) { return to_lower(other) == name; };
  if (std::ranges::any_of(rules_.hosts, is_this)) return true;
  const auto address = parse_address(name);
  return address && is_loopback(*address);
}

HttpAccess::Judgement HttpAccess::judge(HttpRight right, const Visitor& visitor) const {
  const auto refused = [](HttpAnswer answer) {
    return Judgement{.refusal = std::move(answer), .token = std::nullopt};
  };
  if (loopback_ && !is_own_name(visitor.host)) {
    return refused(http_error(403, "Host header not allowed: add the name to http_hosts"));
  }
  const bool free = right == HttpRight::open || (right == HttpRight::reader && loopback_);
  if (free) return {};
  if (rules_.token.empty()) {
    return refused(http_error(403, "token required, but the agent has no http_auth_file"));
  }
  const std::string_view shown = visitor.authorization;
  if (shown.size() <= scheme.size() || to_lower(shown.substr(0, scheme.size())) != scheme) {
    return refused(token_wanted("token required: send 'Authorization: Bearer TOKEN'"));
  }
  return {.refusal = std::nullopt, .token = std::string(trim_space(shown.substr(scheme.size())))};
}

bool HttpAccess::is_token(std::string_view shown) const {
  return !rules_.token.empty() && same_token(shown, rules_.token);
}

HttpAnswer HttpAccess::wrong_token() {
  return token_wanted("invalid token");
}

}  // namespace starling::agent
