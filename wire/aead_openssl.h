// AES-GCM using OpenSSL: the reference engine, available in every build.
//
// One OpenSSL context is kept per key slot and key size. Processing a packet therefore needs no
// setup except for the nonce, and a key change does not allocate. GCM uses the same key schedule
// for encryption and decryption, so one context serves both. Owned by a Cipher; not thread-safe.
#pragma once

#include <array>
#include <memory>
#include <span>
#include <vector>

#include "wire/aead.h"

struct evp_cipher_ctx_st;

namespace starling {

class OpensslGcm {
 public:
  static constexpr std::string_view name = "openssl";

  // Allocates capacity for `keys` keys.
  void reserve(std::size_t keys);
  // Replaces the keys. Allocates if they exceed the reserved capacity.
  void rekey(std::span<const AesKey> keys);
  // Replaces the key at `index`, or appends one if `index` equals keys(). Needs reserved capacity.
  void set_key(std::size_t index, const AesKey& key);
  std::size_t keys() const { return key_count_; }

  // `output` must hold plain.size() bytes and may alias `plain`.
  void encrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes plain,
               std::byte* output, std::span<std::byte, gcm_tag_bytes> tag);
  // Returns false if the tag does not match, leaving garbage in `output`. `output` must hold
  // sealed.size() bytes and may alias `sealed`. `tag` has 12 or 16 bytes.
  bool decrypt(std::size_t key, const Nonce& nonce, Bytes associated, Bytes sealed,
               std::byte* output, Bytes tag);

  // Processes one message piece by piece and in place, independently of the calls above. Needs
  // reserved capacity. The message ends with the function for its direction, or is abandoned.
  void begin(GcmDirection direction, const AesKey& key, const Nonce& nonce, Bytes associated);
  void update(MutableBytes piece);
  void end_encryption(std::span<std::byte, gcm_tag_bytes> tag);
  bool end_decryption(Bytes tag);

 private:
  struct FreeContext {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using Context = std::unique_ptr<evp_cipher_ctx_st, FreeContext>;
  // One context per key size, because changing the key size of a context allocates.
  struct KeySlot {
    std::array<Context, 3> contexts;
    evp_cipher_ctx_st* keyed = nullptr;  // the context that holds the key
    void allocate();
    void set(const AesKey& key);
  };
  std::vector<KeySlot> slots_;
  KeySlot piecewise_;
  std::size_t key_count_ = 0;
};

}  // namespace starling
