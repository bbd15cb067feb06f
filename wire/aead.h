// AES-GCM encryption of packets and stream frames, versions 0 (PKCS#7 padded) and 1, and
// the timed envelope (protocol/envelope).
//
// See protocol/memberlist sections 4.4 and 5.1. A Cipher holds the expanded keys of a Keyring, so a
// packet needs neither key expansion nor allocation. It uses ipsec-mb if the build and the CPU
// support it, and OpenSSL otherwise; the output is identical. A Cipher is not thread-safe.
#pragma once

#include <memory>

#include "wire/base/types.h"
#include "wire/keyring.h"
#include "wire/timed_envelope.h"

namespace starling {

inline constexpr std::size_t gcm_tag_bytes = 16;

// Bytes added by encryption: version byte, nonce and tag. Version 0 also adds 1..16 bytes of
// padding. A timed envelope adds as many bytes as version 1.
inline constexpr std::size_t encrypt_overhead_v1 = 29;
inline constexpr std::size_t encrypt_overhead_v0_max = 45;

// Returns memberlist's exact text for an encryption error, as it is logged and sent to the peer.
// Operators search for these texts. Returns "" for errors of other layers.
std::string_view encryption_error_text(const WireError& error);

// Casts bytes to the pointer type that the crypto libraries take.
inline const std::uint8_t* octets(const std::byte* bytes) {
  return reinterpret_cast<const std::uint8_t*>(bytes);
}
inline std::uint8_t* octets(std::byte* bytes) {
  return reinterpret_cast<std::uint8_t*>(bytes);
}

enum class GcmDirection : std::uint8_t { encrypt, decrypt };

// The bytes before and after a ciphertext: version and nonce; the tag, or a time and a shorter tag.
using SealedPrefix = std::array<std::byte, 1 + nonce_bytes>;
using SealedSuffix = std::array<std::byte, gcm_tag_bytes>;

class Cipher {
 public:
  enum class Engine : std::uint8_t { best, openssl, ipsec_mb };

  // Memory is allocated only here, in reserve(), in a rekey() that exceeds the reserved capacity,
  // and for the first timed envelope if reserve() was not called.
  explicit Cipher(const Keyring& keyring, Engine engine = Engine::best);
  ~Cipher();
  Cipher(Cipher&&) noexcept;
  Cipher& operator=(Cipher&&) noexcept;

  // Reserves capacity for `keys` keys and for subkeys, so that later calls do not allocate.
  void reserve(std::size_t keys);
  void rekey(const Keyring& keyring);
  bool enabled() const;  // true if the keyring is not empty
  std::string_view engine_name() const;

  // Returns the number of bytes that seal() writes for a plaintext of `plain_bytes`.
  static std::size_t sealed_size(unsigned version, std::size_t plain_bytes);
  // Writes version, nonce, ciphertext and tag to `output`. Returns the number of bytes written, or
  // 0 if `output` is too small. `plain` may overlap `output` only at the ciphertext's offset (13).
  std::size_t seal(unsigned version, const Nonce& nonce, Bytes associated, Bytes plain,
                   MutableBytes output);
  // Like seal() with version 1, but writes a timed envelope.
  std::size_t seal_timed(SubkeyId subkey, const Nonce& nonce, Bytes associated, Bytes plain,
                         MutableBytes output);

  // Decrypts `sealed` (version, nonce, ciphertext, tag), trying every key. Returns a view into
  // `output`, which needs sealed.size() - 29 bytes and may be the ciphertext itself. Bad padding
  // counts as a failed decryption. An empty plaintext is an error. On success, fills `info` unless
  // it is null; the caller checks the time. A contact trailer remains in the plaintext.
  Decoded<Bytes> open(Bytes sealed, Bytes associated, MutableBytes output,
                      EnvelopeInfo* info = nullptr);

  // The functions below process one large message piece by piece. Any of the calls above may come
  // between them. A new message abandons the previous one.

  // Starts to encrypt. The caller appends the padding of version 0 to the plaintext.
  SealedPrefix begin_seal(unsigned version, const Sealing& sealing, Bytes associated);
  // Encrypts or decrypts the next piece in place.
  void update(MutableBytes piece);
  SealedSuffix end_seal();

  // Starts the first pass over a ciphertext. Fails for an unknown version.
  Decoded<void> begin_open(const SealedPrefix& prefix, const SealedSuffix& suffix,
                           Bytes associated);
  // Ends a pass. Returns true if it has produced the authentic plaintext, false if all pieces need
  // another pass, and an error if no key is left. Each wrong key takes two passes.
  Decoded<bool> end_pass(Bytes associated);
  // Fills `info` and returns the size of the padding. `tail` is the end of the authentic plaintext:
  // its last tail_bytes() bytes.
  Decoded<std::size_t> end_open(Bytes tail, EnvelopeInfo& info);
  static constexpr std::size_t tail_bytes_max = 48;
  static constexpr std::size_t tail_bytes(std::size_t plain_bytes) { return 32 + plain_bytes % 16; }

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace starling
