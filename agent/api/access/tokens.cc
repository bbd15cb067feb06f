#include "agent/api/access/tokens.h"

#include <algorithm>

#include "agent/config/options.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

struct TokenFile {
  std::string option, path;
};

std::expected<std::string, std::string> read_token(const TokenFile& file) {
  if (file.path.empty()) return std::string();
  const auto text = io::read_text_file(file.path);
  if (!text) return std::unexpected(file.option + ": " + text.error());
  std::string token(trim_space(*text));
  if (token.empty()) return std::unexpected(file.option + ": " + file.path + " contains no token");
  return token;
}

std::expected<AccessTokens, std::string> with_reader_token(
    const std::expected<std::string, std::string>& admin, const TokenFile& file) {
  if (!admin) return std::unexpected(admin.error());
  const auto reader = read_token(file);
  if (!reader) return std::unexpected(reader.error());
  if (!reader->empty() && *reader == *admin) {
    return std::unexpected(file.option + ": the token must differ from the administrator's token");
  }
  return AccessTokens{.admin = *admin, .reader = *reader};
}

}  // namespace

bool same_token(std::string_view presented, std::string_view expected) {
  unsigned difference = presented.size() == expected.size() ? 0 : 1;
  for (std::size_t i = 0; i < std::min(presented.size(), expected.size()); ++i) {
    difference |= static_cast<unsigned char>(presented[i] ^ expected[i]);
  }
  return difference == 0;
}

Privilege AccessTokens::highest() const {
  if (!admin.empty()) return Privilege::admin;
  return reader.empty() ? Privilege::none : Privilege::read;
}

bool AccessTokens::verify(std::string_view token, AccessTokens& presented) const {
  if (token.empty()) return false;
  const bool is_admin = same_token(token, admin), is_reader = same_token(token, reader);
  if (is_admin) presented.admin = admin;
  if (is_reader) presented.reader = reader;
  return is_admin || is_reader;
}

bool AccessTokens::bypasses_throttle(std::string_view token) const {
  return token.size() >= unthrottled_bytes_min &&
         (same_token(token, admin) || same_token(token, reader));
}

bool AccessTokens::revokes(const AccessTokens& presented) const {
  return (!presented.admin.empty() && presented.admin != admin) ||
         (!presented.reader.empty() && presented.reader != reader);
}

std::expected<AccessTokens, std::string> read_rpc_tokens(const Config& config) {
  const TokenFile reader{"rpc_read_auth_file", config.rpc_read_auth_file};
  if (config.rpc_auth_file.empty()) return with_reader_token(config.rpc_auth, reader);
  if (!config.rpc_auth.empty())
    return std::unexpected("set only one of rpc_auth and rpc_auth_file");
  return with_reader_token(read_token({"rpc_auth_file", config.rpc_auth_file}), reader);
}

std::expected<AccessTokens, std::string> read_http_tokens(const Config& config) {
  return with_reader_token(read_token({"http_auth_file", config.http_auth_file}),
                           {"http_read_auth_file", config.http_read_auth_file});
}

}  // namespace starling::agent
