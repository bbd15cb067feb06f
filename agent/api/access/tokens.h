// The tokens of the RPC server or of the HTTP server, and the files that hold them.
#pragma once

#include <expected>
#include <string>
#include <string_view>

#include "agent/api/access/privileges.h"

namespace starling::agent {

struct Config;

// Compares without an early exit, so that timing does not reveal how many bytes matched.
bool same_token(std::string_view presented, std::string_view expected);

// The tokens that a server accepts, or those that a client has presented. Empty means absent.
struct AccessTokens {
  // 128 bits in base64. A random token of this length cannot be guessed at any request rate.
  static constexpr std::size_t unthrottled_bytes_min = 22;

  std::string admin = {}, reader = {};

  // Returns the highest privilege for which there is a token.
  Privilege highest() const;
  // Returns true if `token` is one of these, and then records it in `presented`.
  bool verify(std::string_view token, AccessTokens& presented) const;
  // Returns true if `token` is correct and long. The server accepts such a token at once, so that
  // wrong tokens from the same address cannot delay its holder.
  bool bypasses_throttle(std::string_view token) const;
  // Returns true if a token in `presented` no longer has the privilege that it had.
  bool revokes(const AccessTokens& presented) const;
};

// Both read the configured files. The error names the option: its file is unreadable or empty, or
// the two tokens are equal.
std::expected<AccessTokens, std::string> read_rpc_tokens(const Config& config);
std::expected<AccessTokens, std::string> read_http_tokens(const Config& config);

}  // namespace starling::agent
