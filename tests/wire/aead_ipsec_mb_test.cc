#include "wire/aead_ipsec_mb.h"

#include <gtest/gtest.h>

#include "tests/wire/gcm_engine_test.h"

namespace starling {
namespace {

TEST(IpsecMbGcm, MatchesPublishedTestVectors) {
  if (!IpsecMbGcm::available()) GTEST_SKIP() << "this CPU has no AES instructions";
  IpsecMbGcm engine;
  expect_published_vectors(engine);
}

TEST(IpsecMbGcm, EmptyRekeyRemovesAllKeys) {
  if (!IpsecMbGcm::available()) GTEST_SKIP() << "this CPU has no AES instructions";
  IpsecMbGcm engine;
  engine.rekey(std::array{*AesKey::from(test::from_hex("00000000000000000000000000000000"))});
  EXPECT_EQ(engine.keys(), 1u);
  engine.rekey({});
  EXPECT_EQ(engine.keys(), 0u);
  EXPECT_EQ(Cipher(Keyring()).engine_name(), IpsecMbGcm::name);
}

}  // namespace
}  // namespace starling
