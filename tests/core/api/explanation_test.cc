#include "core/api/explanation.h"

#include <gtest/gtest.h>

#include <span>

namespace starling::test {
namespace {

TEST(Explanation, DecodesOnlyPayloadOfExactSize) {
  Explanation original;
  original.known = true;
  original.incarnation = Incarnation{7};
  const Bytes bytes = std::as_bytes(std::span(&original, 1));
  const auto read = decode_explanation(bytes);
  ASSERT_TRUE(read);
  EXPECT_TRUE(read->known);
  EXPECT_EQ(read->incarnation, Incarnation{7});
  EXPECT_FALSE(decode_explanation(bytes.first(bytes.size() - 1)));
  EXPECT_FALSE(decode_explanation({}));
}

}  // namespace
}  // namespace starling::test
