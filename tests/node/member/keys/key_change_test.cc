#include "node/member/keys/key_change.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(DecodeKey, AcceptsOnlyBase64OfAnAesKey) {
  EXPECT_EQ(as_text(decode_key("YWFhYWFhYWFhYWFhYWFhYQ==")->bytes()), std::string(16, 'a'));
  EXPECT_EQ(decode_key("MTIz").error(), "key size must be 16, 24 or 32 bytes");
  EXPECT_EQ(decode_key("!").error(), "illegal base64 data at input byte 0");
}

}  // namespace
}  // namespace starling::member
