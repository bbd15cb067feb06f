#include "io/dpdk/driver_sockets.h"

#include <linux/if_packet.h>
#include <netinet/in.h>

#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {
namespace {

TEST(DriverSockets, AccumulatesTheDropsOfPacketSocketsOnItsInterface) {
  const File unread(::socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
  if (!unread.open()) GTEST_SKIP() << "a packet socket needs CAP_NET_RAW";
  const sockaddr_ll loopback{
      .sll_family = AF_PACKET, .sll_protocol = htons(ethertype_ipv4), .sll_ifindex = 1};
  ASSERT_EQ(
      ::bind(unread.descriptor(), reinterpret_cast<const sockaddr*>(&loopback), sizeof loopback),
      0);
  DriverSockets own = DriverSockets::find(InterfaceIndex{1}),
                other = DriverSockets::find(InterfaceIndex{2});
  const auto sender = kernel_transport({.bind = loopback_v4()});
  EXPECT_TRUE(until([&] { return other.missed(0) == 0 && own.missed(0) >= 10; },
                    [&] { send_text(*sender, sender->bound(), "x"); }));
  EXPECT_GE(own.missed(1'000'000), 1'000'010U);
}

}  // namespace
}  // namespace starling::io
