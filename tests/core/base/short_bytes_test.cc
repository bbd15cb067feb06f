#include "core/base/short_bytes.h"

#include <gtest/gtest.h>

#include <vector>

namespace starling {
namespace {

// Each buffer is a separate allocation, so that the sanitizer detects overruns.
TEST(ShortBytes, CopyAndCompareCoverEveryByte) {
  for (std::size_t size = 0; size <= 70; ++size) {
    std::vector<std::byte> one(size), other(size);
    for (std::size_t i = 0; i < size; ++i) one[i] = static_cast<std::byte>(i + 1);
    copy_short(one.data(), size, other.data());
    ASSERT_EQ(one, other);
    EXPECT_TRUE(equal_short(one, other));
    for (std::size_t i = 0; i < size; ++i) {
      other[i] = std::byte{0};
      EXPECT_FALSE(equal_short(one, other)) << i << " of " << size;
      EXPECT_FALSE(equal_short(one, Bytes(one).first(i)));
      other[i] = one[i];
    }
  }
}

}  // namespace
}  // namespace starling
