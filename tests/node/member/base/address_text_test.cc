#include "node/member/base/address_text.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(AddressText, FormatsLikeGo) {
  EXPECT_EQ(format_address({}), "<nil>");
  EXPECT_EQ(format_endpoint({{}, 1}), ":1");
  EXPECT_EQ(format_endpoint({IpAddress(as_bytes(std::string(15, '\0') + "\1")), 1}), "[::1]:1");
  const std::string mapped = std::string(10, '\0') + "\xff\xff\1\2\3\4";
  EXPECT_EQ(format_endpoint({IpAddress(as_bytes(mapped)), 1}), "1.2.3.4:1");
}

}  // namespace
}  // namespace starling::member
