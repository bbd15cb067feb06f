#include "wire/ed25519.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

TEST(Ed25519, ASignatureVerifiesOnlyWithItsKeyAndMessage) {
  const auto secret = Ed25519Key::from_secret(as_bytes(std::string(32, 'a')));
  const auto other = Ed25519Key::from_secret(as_bytes(std::string(32, 'b')));
  const auto key = Ed25519Key::from_public(secret->public_key());
  const Ed25519Key::Signature signature = secret->sign(as_bytes("one"));
  EXPECT_TRUE(key->verifies(as_bytes("one"), signature));
  EXPECT_FALSE(key->verifies(as_bytes("two"), signature));
  EXPECT_FALSE(key->verifies(as_bytes("one"), Bytes(signature).first(63)));
  EXPECT_FALSE(other->verifies(as_bytes("one"), signature));
}

TEST(Ed25519, AKeyOfTheWrongSizeIsRejected) {
  EXPECT_FALSE(Ed25519Key::from_secret(as_bytes("short")));
  EXPECT_FALSE(Ed25519Key::from_public({}));
}

}  // namespace
}  // namespace starling
