#include "core/base/keystream.h"

#include <algorithm>

#include "wire/base/check.h"

namespace starling {

namespace {

// A SIMD vector that holds the same state word of several blocks. Computing the blocks together
// costs little more than computing one.
using Words __attribute__((vector_size(4 * Keystream::blocks_at_once))) = std::uint32_t;

std::uint32_t little_endian_word(const std::byte* at) {
  std::uint32_t word = 0;
#pragma GCC unroll 4
  for (int i = 3; i >= 0; --i) word = word << 8 | std::to_integer<std::uint32_t>(at[i]);
  return word;
}
void put_little_endian(std::byte* at, std::uint32_t word) {
#pragma GCC unroll 4
  for (int i = 0; i < 4; ++i) at[i] = static_cast<std::byte>(word >> (8 * i) & 0xff);
}

// `Word` is std::uint32_t for one block, or Words for several.
template <class Word>
struct Chacha {
  std::array<Word, 16> state;

  Chacha(const Entropy& key, const std::array<Word, 4>& input) {
    constexpr std::array<std::uint32_t, 4> constants{0x61707865, 0x3320646e, 0x79622d32,
                                                     0x6b206574};
    std::array<Word, 16> start;
    for (std::size_t i = 0; i < 4; ++i) start[i] = Word{} + constants[i];
    for (std::size_t i = 0; i < 8; ++i) start[4 + i] = Word{} + little_endian_word(&key[4 * i]);
    std::ranges::copy(input, start.begin() + 12);
    state = start;
    for (int round = 0; round < 10; ++round) {
      // Unrolled, so that the state stays in registers.
#pragma GCC unroll 4
      for (std::size_t i = 0; i < 4; ++i) quarter_round(i, 4 + i, 8 + i, 12 + i);
#pragma GCC unroll 4
      for (std::size_t i = 0; i < 4; ++i) {
        quarter_round(i, 4 + (i + 1) % 4, 8 + (i + 2) % 4, 12 + (i + 3) % 4);
      }
    }
    for (std::size_t i = 0; i < state.size(); ++i) state[i] += start[i];
  }

  [[gnu::always_inline]] void quarter_round(std::size_t a, std::size_t b, std::size_t c,
                                            std::size_t d) {
    step(a, b, d, 16);
    step(c, d, b, 12);
    step(a, b, d, 8);
    step(c, d, b, 7);
  }
  [[gnu::always_inline]] void step(std::size_t to, std::size_t from, std::size_t rotated, int by) {
    state[to] += state[from];
    const Word mixed = state[rotated] ^ state[to];
    state[rotated] = mixed << by | mixed >> (32 - by);
  }
};

}  // namespace

KeystreamBlock keystream_block(const Entropy& key, const std::array<std::uint32_t, 4>& input) {
  const Chacha<std::uint32_t> chacha(key, input);
  KeystreamBlock block;
  for (std::size_t i = 0; i < 16; ++i) put_little_endian(&block[4 * i], chacha.state[i]);
  return block;
}

void Keystream::refill() {
  Words low{}, high{};
  for (std::size_t block = 0; block < blocks_at_once; ++block, ++blocks_generated_) {
    low[block] = static_cast<std::uint32_t>(blocks_generated_);
    high[block] = static_cast<std::uint32_t>(blocks_generated_ >> 32);
  }
  const Chacha<Words> chacha(key_, {low, high, Words{} + shard_, Words{} + purpose_});
  for (std::size_t block = 0; block < blocks_at_once; ++block) {
    std::byte* const at = &blocks_[block * sizeof(KeystreamBlock)];
    for (std::size_t i = 0; i < 16; ++i) put_little_endian(at + 4 * i, chacha.state[i][block]);
  }
  used_ = 0;
}

void Keystream::fill(MutableBytes out) {
  CHECK(out.size() <= blocks_.size());
  if (blocks_.size() - used_ < out.size()) refill();
  std::ranges::copy(Bytes(blocks_).subspan(used_, out.size()), out.begin());
  used_ += out.size();
}

void Keystream::reseed(const Entropy& entropy) {
  for (std::size_t i = 0; i < key_.size(); ++i) key_[i] ^= entropy[i];
  used_ = blocks_.size();
}

}  // namespace starling
