// A join token: all that a host needs to become a member, in one word. It is a secret.
//
// The text is the prefix, and in base64 the encoded fields and their checksum. Pure functions.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace starling::agent {

inline constexpr std::string_view join_token_prefix = "starling-join1_";
// For inputs that are logged, and in which a user may put a token by mistake.
constexpr bool looks_like_join_token(std::string_view text) {
  return text.contains(join_token_prefix);
}

struct JoinToken {
  std::vector<std::string> keys;                    // in base64; the first is the primary key
  std::vector<std::string> seeds;                   // as for retry_join, but no commands
  std::string label = {}, profile = {}, cell = {};  // the options of these names
  friend bool operator==(const JoinToken&, const JoinToken&) = default;
};

std::string encode_join_token(const JoinToken& token);
// Ignores white space. The error is a message for the user, and quotes nothing.
std::expected<JoinToken, std::string> decode_join_token(std::string text);

}  // namespace starling::agent
