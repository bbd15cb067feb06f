// Access control for the HTTP API.
//
// On a loopback address, Privilege::read needs no token. Clients send a token as `Authorization:
// Bearer TOKEN`. There are no cookies, so another site cannot use a browser's credentials, and
// requests that a browser sends for another site are refused. To prevent DNS rebinding, a loopback
// listener requires the Host header to name this machine. Owned by the server; control thread only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/access/tokens.h"
#include "agent/api/http/exchange.h"
#include "wire/base/types.h"

namespace starling::agent {

bool is_loopback(const IpAddress& address);

class HttpAccess {
 public:
  struct Rules {
    AccessTokens tokens;
    bool read_only = false;          // limits every client to Privilege::read
    std::vector<std::string> hosts;  // additional names accepted in Host and Origin
  };
  explicit HttpAccess(Rules rules) : rules_(std::move(rules)) {}

  // Sets the listen address. Until this call, the address is assumed not to be loopback.
  void set_listen_address(const IpAddress& address) { loopback_ = is_loopback(address); }
  void set_tokens(AccessTokens tokens) { rules_.tokens = std::move(tokens); }
  const AccessTokens& tokens() const { return rules_.tokens; }

  struct ClientHeaders {
    std::string_view host, authorization;           // header values; empty if absent
    std::string_view origin = {}, fetch_site = {};  // Origin and Sec-Fetch-Site
  };
  struct Decision {
    std::optional<HttpResponse> refusal;
    // If set, the caller must apply the authentication throttle and then verify this token with
    // tokens() before it serves the request.
    std::optional<std::string> token;
  };
  Decision authorize(Privilege required, const ClientHeaders& client) const;
  static HttpResponse wrong_token();

 private:
  bool is_listed_host(std::string_view host) const;
  bool is_foreign_origin(const ClientHeaders& client) const;
  bool is_allowed_host(std::string_view host) const;

  Rules rules_;
  bool loopback_ = false;
};

}  // namespace starling::agent
