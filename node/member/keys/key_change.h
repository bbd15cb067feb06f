// The three keyring operations with their names, argument and result.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "node/member/mirror/info.h"
#include "wire/keyring.h"

namespace starling::member {

enum class KeyChange : std::uint8_t { install, use, remove };
inline constexpr std::array<KeyChange, 3> key_changes{KeyChange::install, KeyChange::use,
                                                      KeyChange::remove};

// Returns the RPC command name, such as "install-key". The query name adds the prefix "_serf_".
constexpr std::string_view to_text(KeyChange change) {
  constexpr std::array<std::string_view, 3> texts{"install-key", "use-key", "remove-key"};
  return texts[static_cast<std::size_t>(change)];
}
constexpr std::optional<KeyChange> key_change_from(std::string_view text) {
  for (const KeyChange change : key_changes) {
    if (to_text(change) == text) return change;
  }
  return std::nullopt;
}

// The members' responses to a key change or list-keys. Valid even if the request reports an error.
struct KeyOutcome {
  // for list-keys only: each base64 key, and the number of members that have it
  std::optional<std::map<std::string, std::uint64_t>> keys;
  Tags messages;  // by member
  std::uint64_t num_err = 0, num_nodes = 0, num_resp = 0;
};

// Decodes a base64 key of 16, 24 or 32 bytes.
std::expected<AesKey, std::string> decode_key(std::string_view base64);

// Returns "sha256:" and the first 16 hexadecimal digits of the SHA-256 hash of the raw key.
std::string key_fingerprint(const AesKey& key);
// Returns the fingerprints of all keys, primary first, separated by commas.
std::string key_fingerprints(const Keyring& keyring);

}  // namespace starling::member
