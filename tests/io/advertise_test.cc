#include "io/advertise.h"

#include <gtest/gtest.h>

#include "io/host_names.h"

namespace starling::io {
namespace {

TEST(Advertise, RecognizesLocalEndpoints) {
  const std::vector<InterfaceAddress> interfaces{{"eth9", IpAddress::v4(10, 1, 1, 1)}};
  const auto listens = [&](const char* bound, const char* address) {
    return listens_at({*parse_address(bound), 7}, {*parse_address(address), 7}, interfaces);
  };
  EXPECT_TRUE(listens("10.1.1.1", "10.1.1.1"));
  EXPECT_FALSE(listens("10.1.1.1", "127.0.0.1"));
  EXPECT_TRUE(listens("0.0.0.0", "127.0.0.1"));
  EXPECT_TRUE(listens("::", "10.1.1.1"));
  EXPECT_FALSE(listens("0.0.0.0", "10.1.1.2"));
  EXPECT_FALSE(listens_at({IpAddress::v4(10, 1, 1, 1), 7}, {IpAddress::v4(10, 1, 1, 1), 8}, {}));
}

// A label is an interface name plus a suffix. `lo` exists on every host.
TEST(Advertise, MapsLabelToInterface) {
  EXPECT_EQ(interface_of_label("lo"), "lo");
  EXPECT_EQ(interface_of_label("lo:vip"), "lo");
  EXPECT_EQ(interface_of_label("lovip"), "lo");
  EXPECT_EQ(interface_of_label("nope0:vip"), "nope0:vip");
}

TEST(Advertise, InterfaceAddressesIncludeLoopback) {
  bool found = false;
  for (const InterfaceAddress& entry : interface_addresses()) {
    found |= entry.address == IpAddress::v4(127, 0, 0, 1);
  }
  EXPECT_TRUE(found);
}

}  // namespace
}  // namespace starling::io
