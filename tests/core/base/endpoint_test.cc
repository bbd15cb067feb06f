#include "core/base/endpoint.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

const IpAddress plain_v4 = IpAddress::v4(192, 0, 2, 1);

IpAddress in_16_bytes(std::byte tenth, std::byte eleventh) {
  std::array<std::byte, 16> raw{};
  raw[10] = tenth;
  raw[11] = eleventh;
  std::ranges::copy(plain_v4.bytes(), raw.begin() + 12);
  return IpAddress(raw);
}

TEST(EndpointCompare, MappedAndPlainIpv4AreEqual) {
  const IpAddress mapped = in_16_bytes(std::byte{0xff}, std::byte{0xff});
  EXPECT_EQ(unmapped(mapped), plain_v4);
  EXPECT_EQ(unmapped(plain_v4), plain_v4);
  EXPECT_TRUE(same_endpoint({plain_v4, 7946}, {mapped, 7946}));
  EXPECT_FALSE(same_endpoint({plain_v4, 7946}, {mapped, 7947}));
  EXPECT_FALSE(same_endpoint({plain_v4, 7946}, {IpAddress::v4(192, 0, 2, 2), 7946}));
}

TEST(EndpointCompare, OtherIpv6AddressesAreNotUnmapped) {
  for (const IpAddress& other : {in_16_bytes(std::byte{0}, std::byte{0}),
                                 in_16_bytes(std::byte{0xff}, std::byte{0}), IpAddress()}) {
    EXPECT_FALSE(is_mapped_ipv4(other));
    EXPECT_EQ(unmapped(other), other);
    EXPECT_FALSE(same_endpoint({plain_v4, 7946}, {other, 7946}));
  }
}

}  // namespace
}  // namespace starling
