// Keystream: bytes that nobody can foretell or repeat who does not know the key. ChaCha20 (RFC
// 8439).
//
// For what an attacker sees and must not guess: nonces and cookies. Rng is for everything else. The
// key comes from the owner of the engine, drawn anew for each start; every use of it has a purpose
// of its own, and every shard its own stream. Values without allocation; one thread each.
#pragma once

#include <array>
#include <cstdint>

#include "wire/base/types.h"

namespace starling {

// 32 bytes from the system's source of random numbers.
using Entropy = std::array<std::byte, 32>;

// One block: the key and sixteen bytes that must not come twice with it if the block is to be new.
using KeystreamBlock = std::array<std::byte, 64>;
KeystreamBlock keystream_block(const Entropy& key, const std::array<std::uint32_t, 4>& input);

class Keystream {
 public:
  static constexpr std::size_t blocks_at_once = 4;

  // Streams of another `purpose` or `shard` have nothing in common.
  Keystream(const Entropy& key, std::uint32_t purpose, std::uint32_t shard)
      : key_(key), purpose_(purpose), shard_(shard) {}

  // Bytes that were not given before; at most 256.
  void fill(MutableBytes out);

 private:
  void make_blocks();

  Entropy key_;
  std::uint32_t purpose_, shard_;
  std::uint64_t made_ = 0;
  std::array<std::byte, blocks_at_once * sizeof(KeystreamBlock)> blocks_{};
  std::size_t used_ = sizeof blocks_;
};

}  // namespace starling
