#include "core/base/keystream.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tests/support/vectors.h"

namespace starling {
namespace {

Entropy counting_key() {
  Entropy key;
  for (std::size_t i = 0; i < key.size(); ++i) key[i] = static_cast<std::byte>(i);
  return key;
}

// RFC 8439, section 2.3.2.
TEST(Keystream, BlockMatchesRfc8439Vector) {
  const KeystreamBlock block =
      keystream_block(counting_key(), {0x00000001, 0x09000000, 0x4a000000, 0x00000000});
  EXPECT_TRUE(equal(block, test::from_hex("10f1e7e4d13b5915500fdd1fa32071c4"
                                          "c7d1f4c733c068030422aa9ac3d46c4e"
                                          "d2826446079faa0914c2d705d98b02a2"
                                          "b5129cd1de164eb9cbd083e8a2503c4e")));
}

// The output must not depend on how many blocks are generated at a time.
TEST(Keystream, ProducesConsecutiveBlocks) {
  Keystream stream(counting_key(), 7, 3);
  for (std::uint32_t number = 0; number < 9; ++number) {
    KeystreamBlock block;
    stream.fill(block);
    EXPECT_EQ(block, keystream_block(counting_key(), {number, 0, 3, 7})) << number;
  }
}

TEST(Keystream, OutputNeverRepeatsAcrossShardsAndPurposes) {
  std::set<std::string> seen;
  std::size_t generated = 0;
  for (const std::uint32_t purpose : {1u, 2u}) {
    for (const std::uint32_t shard : {0u, 1u, 31u}) {
      Keystream stream(counting_key(), purpose, shard);
      for (int i = 0; i < 1000; ++i, ++generated) {
        std::array<std::byte, 12> bytes;
        stream.fill(bytes);
        seen.emplace(as_text(bytes));
      }
    }
  }
  EXPECT_EQ(seen.size(), generated);
}

}  // namespace
}  // namespace starling
