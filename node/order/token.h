// Tokens, which prove that a sequencer has ordered a batch of events.
//
// A token covers the SHA-256 digest of its purpose, the leader's name, the topic list and the
// content. By default it is an HMAC-SHA256, truncated to 16 bytes. Its key is derived from a gossip
// key, so it needs no configuration and follows key rotation. Without encryption the key is fixed,
// and a token is only a checksum. Any holder of a gossip key can create tokens. Clusters that do
// not trust all members use Ed25519 signatures instead, with the public key in each policy.
//
// Large content is replaced by its PayloadDigest, and 128 is added to the purpose.
//
// A TokenKeys is single-threaded.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "node/payload_digest.h"
#include "wire/ed25519.h"
#include "wire/keyring.h"
#include "wire/stamp.h"

struct evp_mac_ctx_st;
struct evp_md_ctx_st;

namespace starling::order {

inline constexpr std::size_t token_bytes = 16;
inline constexpr std::size_t signature_bytes = 64;
static_assert(signature_bytes <= token_bytes_max);

struct Token {
  std::uint8_t key = 0;  // a one-byte key id
  std::uint8_t size = 0;
  std::array<std::byte, token_bytes_max> bytes{};
  Bytes view() const { return Bytes(bytes).first(size); }
};

// An Ed25519 key pair, 32 bytes each.
struct SigningKey {
  static constexpr std::size_t half_bytes = 32;
  std::array<std::byte, half_bytes> secret{};
  std::array<std::byte, half_bytes> open{};  // the public key
  static SigningKey generate();
  ~SigningKey() { wipe(secret); }
};

// The tokens that a member accepts for one group.
struct SequencerTrust {
  bool hmac = true;
  std::vector<const Ed25519Key*> keys = {};  // borrowed
};

class TokenKeys {
 public:
  // An empty keyring selects the fixed key.
  explicit TokenKeys(const Keyring& keyring = {});
  ~TokenKeys();
  TokenKeys(TokenKeys&&) noexcept;
  TokenKeys& operator=(TokenKeys&&) noexcept;

  // Derives the token keys from a changed keyring. Tokens of removed keys become invalid; the
  // sequencer creates new tokens when members fetch those events.
  void rekey(const Keyring& keyring);
  // Switches make() to signatures. Returns false if the key is invalid.
  bool sign_with(Bytes secret);

  enum class Purpose : std::uint8_t { broadcast = 1, fetch = 2 };
  // Uses the stamp's leader and topics.
  Token make(Purpose purpose, const BatchStamp& stamp, Bytes content);
  // Returns true if the stamp's token is valid. `known` is the digest of `content`, if set.
  bool check(Purpose purpose, const BatchStamp& stamp, Bytes content,
             const SequencerTrust& trust = {}, const std::optional<PayloadDigest>& known = {});

 private:
  struct Free {
    void operator()(evp_mac_ctx_st* context) const;
    void operator()(evp_md_ctx_st* context) const;
  };
  struct Secret {
    std::uint8_t name = 0;
    std::unique_ptr<evp_mac_ctx_st, Free> mac;  // already keyed
  };
  struct Signer {
    std::uint8_t name = 0;
    Ed25519Key key;
  };

  std::unique_ptr<evp_md_ctx_st, Free> digest_;
  std::vector<Secret> secrets_;  // the first creates tokens
  std::optional<Signer> signer_;
};

}  // namespace starling::order
