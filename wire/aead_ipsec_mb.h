// AES-GCM using Intel's multi-buffer library, several times faster than OpenSSL on small packets.
//
// Built only if the library is found, and used only on CPUs with AES instructions. Owned by a
// Cipher; not thread-safe.
#pragma once

#include <memory>
#include <span>

#include "wire/aead.h"

namespace starling {

class IpsecMbGcm {
 public:
  static constexpr std::string_view name = "ipsec-mb";

  // Returns true if the library initializes and the CPU has AES-NI and PCLMULQDQ.
  static bool available();

  IpsecMbGcm();
  ~IpsecMbGcm();
  IpsecMbGcm(IpsecMbGcm&&) noexcept;
  IpsecMbGcm& operator=(IpsecMbGcm&&) noexcept;

  // Allocates capacity for `keys` keys.
  void reserve(std::size_t keys);
  // Replaces the keys. Allocates if they exceed the reserved capacity.
  void rekey(std::span<const AesKey> keys);
  // Replaces the key at `index`, or appends one if `index` equals keys(). Needs reserved capacity.
  void set_key(std::size_t index, const AesKey& key);
  std::size_t keys() const;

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
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace starling
