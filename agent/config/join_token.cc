#include "agent/config/join_token.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "agent/base/member_names.h"
#include "core/base/hash.h"
#include "node/member/base/go_text.h"
#include "node/member/keys/key_change.h"

namespace starling::agent {
namespace {

constexpr std::size_t token_checksum_bytes = 8;

std::string token_checksum(std::string_view lines) {
  return fmt::format("{:08x}", static_cast<std::uint32_t>(hash_bytes(as_bytes(lines), 0)));
}

}  // namespace

// One field per line. The label is last, because it may contain any byte.
std::string encode_join_token(const JoinToken& token) {
  const std::string lines =
      fmt::format("{}\n{}\n{}\n{}\n{}", fmt::join(token.keys, " "), fmt::join(token.seeds, " "),
                  token.profile, token.cell, token.label);
  return std::string(join_token_prefix) + base64_encode(token_checksum(lines) + lines);
}

std::expected<JoinToken, std::string> decode_join_token(std::string text) {
  const auto damaged =
      std::unexpected<std::string>("Invalid join token: copy the whole output of 'starling token'");
  std::erase_if(text, [](unsigned char c) { return c <= ' '; });
  if (!text.starts_with(join_token_prefix)) return damaged;
  const std::string raw = base64_decode(text.substr(join_token_prefix.size())).value_or("");
  const std::string content = raw.substr(std::min(raw.size(), token_checksum_bytes));
  const std::vector<std::string> lines = split(content, '\n');
  if (!raw.starts_with(token_checksum(content)) || lines.size() < 5) return damaged;
  const JoinToken token{.keys = split(lines[0], ' '),
                        .seeds = split(lines[1], ' '),
                        .label = fmt::format("{}", fmt::join(lines.begin() + 4, lines.end(), "\n")),
                        .profile = lines[2],
                        .cell = lines[3]};
  if (!std::ranges::all_of(token.keys,
                           [](const std::string& key) { return decode_key(key).has_value(); }))
    return damaged;
  if (std::ranges::any_of(
          token.seeds, [](const std::string& seed) { return seed.empty() || seed.contains('='); }))
    return std::unexpected("Invalid join token: a seed is not an address or a DNS name");
  return token;
}

}  // namespace starling::agent
