// The set of encryption keys, primary first. A Keyring is a value that is replaced as a whole.
//
// See protocol/memberlist section 18. Only the primary key encrypts; decryption tries every key.
#pragma once

#include <optional>

#include "wire/base/types.h"

namespace starling {

// Zeroes a secret in a way that the compiler cannot optimize away.
void wipe(MutableBytes secret);

// An AES key of 16, 24 or 32 bytes. The key material is wiped on destruction and on assignment.
class AesKey {
 public:
  static constexpr std::size_t bytes_max = 32;
  // Returns nullopt unless `raw` has 16, 24 or 32 bytes.
  static std::optional<AesKey> from(Bytes raw);
  AesKey(const AesKey&) = default;
  AesKey& operator=(const AesKey&) = default;
  ~AesKey() { wipe(octets_); }

  Bytes bytes() const { return Bytes(octets_).first(size_); }
  // Constant-time comparison.
  friend bool operator==(const AesKey& a, const AesKey& b);

 private:
  AesKey() = default;
  std::array<std::byte, bytes_max> octets_{};
  std::uint8_t size_ = 0;
  friend class Keyring;
};

enum class KeyringError : std::uint8_t { full, not_found, is_primary };
std::string_view to_text(KeyringError error);

class Keyring {
 public:
  static constexpr std::size_t keys_max = 64;

  bool empty() const { return count_ == 0; }
  std::span<const AesKey> keys() const { return std::span(keys_).first(count_); }
  const AesKey& primary() const { return keys_[0]; }
  bool contains(const AesKey& key) const;

  // Appends the key unless it is already present. The first key becomes the primary.
  std::expected<void, KeyringError> add(const AesKey& key);
  // Makes an installed key the primary. The other keys keep their order.
  std::expected<void, KeyringError> use(const AesKey& key);
  // Fails for the primary key. Removing an unknown key succeeds and changes nothing.
  std::expected<void, KeyringError> remove(const AesKey& key);

 private:
  // Returns the index of `key`, or count_ if it is absent.
  std::size_t find(const AesKey& key) const;

  std::array<AesKey, keys_max> keys_{};
  std::size_t count_ = 0;
};

}  // namespace starling
