#include "wire/aead_openssl.h"

#include <gtest/gtest.h>

#include "tests/wire/gcm_engine_test.h"

namespace starling {
namespace {

TEST(OpensslGcm, MatchesPublishedTestVectors) {
  OpensslGcm engine;
  expect_published_vectors(engine);
}

TEST(OpensslGcm, EmptyRekeyRemovesAllKeys) {
  OpensslGcm engine;
  engine.rekey(std::array{*AesKey::from(test::from_hex("00000000000000000000000000000000"))});
  EXPECT_EQ(engine.keys(), 1u);
  engine.rekey({});
  EXPECT_EQ(engine.keys(), 0u);
}

}  // namespace
}  // namespace starling
