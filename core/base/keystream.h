// Keystream generates bytes that are unpredictable without the key, using ChaCha20 (RFC 8439).
//
// Use it for values that an attacker sees and must not guess: nonces and cookies. Use Rng for
// everything else. The application supplies a fresh random key at each start. Each use of the key
// has its own purpose number, and each shard has its own stream. Does not allocate; not
// thread-safe.
#pragma once

#include <array>
#include <cstdint>

#include "wire/base/types.h"

namespace starling {

// 32 bytes from the system's random number generator.
using Entropy = std::array<std::byte, 32>;

// One ChaCha20 block, computed from the key and a 16-byte input. Reusing an input repeats the
// block.
using KeystreamBlock = std::array<std::byte, 64>;
KeystreamBlock keystream_block(const Entropy& key, const std::array<std::uint32_t, 4>& input);

class Keystream {
 public:
  static constexpr std::size_t blocks_at_once = 4;

  // Streams with a different `purpose` or `shard` are independent.
  Keystream(const Entropy& key, std::uint32_t purpose, std::uint32_t shard)
      : key_(key), purpose_(purpose), shard_(shard) {}

  // Fills `out` with fresh bytes. `out` must not exceed 256 bytes.
  void fill(MutableBytes out);
  // Mixes `entropy` into the key, and discards the bytes that were generated in advance.
  void reseed(const Entropy& entropy);

 private:
  void refill();

  Entropy key_;
  std::uint32_t purpose_, shard_;
  std::uint64_t blocks_generated_ = 0;
  std::array<std::byte, blocks_at_once * sizeof(KeystreamBlock)> blocks_{};
  std::size_t used_ = sizeof blocks_;
};

}  // namespace starling
