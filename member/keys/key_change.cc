#include "member/keys/key_change.h"

#include "member/base/go_text.h"

namespace starling::member {

std::expected<AesKey, std::string> decode_key(std::string_view base64) {
  const auto raw = base64_decode(base64);
  if (!raw) return std::unexpected(raw.error());
  const auto key = AesKey::from(as_bytes(*raw));
  if (!key) return std::unexpected("key size must be 16, 24 or 32 bytes");
  return *key;
}

}  // namespace starling::member
