// Access control for the HTTP API.
//
// On a loopback address, reads need no token, as with RPC. Actions always need the token, and so do
// reads on any other address. Health checks, metrics and the static web page never need it. Clients
// send the token as `Authorization: Bearer TOKEN`. There are no cookies, so another site cannot use
// a browser's credentials. To prevent DNS rebinding, a loopback listener requires the Host header
// to name this machine. Owned by the server; control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/http/exchange.h"
#include "wire/base/types.h"

namespace starling::agent {

enum class HttpPermission : std::uint8_t {
  open,    // needs no token
  reader,  // needs the token, except on a loopback listener
  actor,   // always needs the token
};

bool is_loopback(const IpAddress& address);

class HttpAccess {
 public:
  struct Rules {
    std::string token;               // empty if no token is configured
    std::vector<std::string> hosts;  // additional names accepted in the Host header
  };
  explicit HttpAccess(Rules rules) : rules_(std::move(rules)) {}

  // Sets the listen address. Until this call, the address is assumed not to be loopback.
  void set_listen_address(const IpAddress& address) { loopback_ = is_loopback(address); }
  void set_token(std::string token) { rules_.token = std::move(token); }

  struct ClientHeaders {
    std::string_view host, authorization;  // header values; empty if absent
  };
  struct Decision {
    std::optional<HttpResponse> refusal;
    // If set, the caller must apply the authentication throttle and then verify this token with
    // is_token() before it serves the request.
    std::optional<std::string> token;
  };
  Decision authorize(HttpPermission right, const ClientHeaders& client) const;
  bool is_token(std::string_view presented) const;
  static HttpResponse wrong_token();

 private:
  bool is_allowed_host(std::string_view host) const;

  Rules rules_;
  bool loopback_ = false;
};

}  // namespace starling::agent
