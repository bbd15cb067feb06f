// Ed25519 signatures (RFC 8032) through libcrypto, which allocates. Do not call these on a shard.
//
// An Ed25519Key is immutable, and usable from any thread.
#pragma once

#include <array>
#include <memory>
#include <optional>

#include "wire/base/bytes.h"

struct evp_pkey_st;

namespace starling {

class Ed25519Key {
 public:
  using Raw = std::array<std::byte, 32>;
  using Signature = std::array<std::byte, 64>;

  // Return nullopt unless the key has 32 bytes. Any 32 random bytes are a secret key.
  static std::optional<Ed25519Key> from_secret(Bytes secret);
  static std::optional<Ed25519Key> from_public(Bytes public_key);

  const Raw& public_key() const { return public_key_; }
  // Requires a key that from_secret() has returned.
  Signature sign(Bytes message) const;
  bool verifies(Bytes message, Bytes signature) const;

 private:
  struct Free {
    void operator()(evp_pkey_st* key) const;
  };
  explicit Ed25519Key(evp_pkey_st* key);

  std::unique_ptr<evp_pkey_st, Free> key_;
  Raw public_key_{};
};

}  // namespace starling
