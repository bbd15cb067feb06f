#include "io/dpdk/route_table.h"

#include <gtest/gtest.h>

#include "io/address.h"

namespace starling::io {
namespace {

TEST(RouteTable, PrefixStartsARangeAndEndsItWithCarry) {
  std::string starts;
  for (const IpAddress& start : range_starts({{IpAddress::v4(10, 0, 255, 77), 23}}))
    starts += to_text(start) + " ";
  EXPECT_EQ(starts,
            "0.0.0.0 1.0.0.0 10.0.254.0 10.1.0.0 127.0.0.0 128.0.0.0 224.0.0.0 240.0.0.0 "
            "255.255.255.255 :: 1:: fe80:: fec0:: ff00:: ");
}

TEST(RouteTable, DestinationsBehindAGatewayShareItsEntry) {
  const IpAddress source = IpAddress::v4(10, 0, 0, 1), router = IpAddress::v4(10, 0, 0, 9);
  const RouteTable table(
      {{IpAddress::v4(11, 0, 0, 0), router, source, 1280}, {IpAddress::v4(12, 0, 0, 0)}},
      {{.address = router, .mac = mac_broadcast}});
  EXPECT_FALSE(table.find(IpAddress::v4(10, 255, 255, 255)).use(100));
  EXPECT_FALSE(table.find(IpAddress::v4(12, 0, 0, 0)).use(100));
  EXPECT_FALSE(table.find(IpAddress::v4(11, 0, 0, 0)).use(1281));
  EXPECT_FALSE(table.take_used(router));
  EXPECT_TRUE(table.find(IpAddress::v4(11, 0, 0, 0)).use(1280));
  EXPECT_TRUE(table.find(IpAddress::v4(11, 255, 255, 255)).use(100));
  EXPECT_TRUE(table.take_used(router));
  EXPECT_FALSE(table.take_used(router));
}

TEST(RouteCache, NeverReturnsTheRouteOfAnotherDestinationOrTable) {
  const IpAddress source = IpAddress::v4(10, 0, 0, 1), router = IpAddress::v4(10, 0, 0, 9);
  const RouteTable table({{IpAddress::v4(128, 0, 0, 0), router, source, 1280}},
                         {{.address = router, .mac = mac_broadcast}}),
      empty({}, {});
  RouteCache cache;
  IpAddress to;
  for (unsigned i = 0; i < 65'536; ++i) {
    to = IpAddress::v4(static_cast<std::uint8_t>(i), 0, 0, static_cast<std::uint8_t>(i >> 8));
    ASSERT_EQ(cache.find(table, 1, to).use(100), i % 256 >= 128);
  }
  EXPECT_FALSE(cache.find(empty, 2, to).use(100));
}

}  // namespace
}  // namespace starling::io
