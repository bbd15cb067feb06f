#include "node/member/keys/key_change.h"

#include <openssl/sha.h>

#include "node/member/base/go_text.h"
#include "wire/base/check.h"

namespace starling::member {

std::expected<AesKey, std::string> decode_key(std::string_view base64) {
  const auto raw = base64_decode(base64);
  if (!raw) return std::unexpected(raw.error());
  const auto key = AesKey::from(as_bytes(*raw));
  if (!key) return std::unexpected("key size must be 16, 24 or 32 bytes");
  return *key;
}

std::string key_fingerprint(const AesKey& key) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash;
  const auto* const raw = reinterpret_cast<const unsigned char*>(key.bytes().data());
  CHECK(SHA256(raw, key.bytes().size(), hash.data()) != nullptr);
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text = "sha256:";
  for (const std::size_t octet : std::span(hash).first(8)) {
    text += digits[octet / 16];
    text += digits[octet % 16];
  }
  return text;
}

std::string key_fingerprints(const Keyring& keyring) {
  std::string text;
  for (const AesKey& key : keyring.keys()) {
    if (!text.empty()) text += ',';
    text += key_fingerprint(key);
  }
  return text;
}

}  // namespace starling::member
