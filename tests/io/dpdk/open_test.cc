#include "io/dpdk/open.h"

#include "io/open.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

TransportOptions options_for(std::string arguments) {
  return {.bind = loopback_v4(),
          .choice = TransportChoice::dpdk,
          .dpdk_arguments = std::move(arguments)};
}

TEST(OpenDpdk, OpensFirstFreeDeviceAndReportsIt) {
  NEED_EAL();
  ring_pair();
  auto opened = open_transport(options_for(test_eal_arguments));
  ASSERT_TRUE(opened) << opened.error();
  EXPECT_EQ(opened->transport->name(), "dpdk");
  EXPECT_TRUE(opened->reason.starts_with("dpdk: ")) << opened->reason;
  EXPECT_NE(opened->reason.find("(net_ring), built-in neighbor resolution, ordinary pages"),
            std::string::npos)
      << opened->reason;
  EXPECT_NE(opened->transport->bound().port, 0);
}

TEST(OpenDpdk, DifferentEalArgumentsAreAnError) {
  NEED_EAL();
  const auto opened = open_transport(options_for("-m 32"));
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error(), "DPDK is already running with different arguments: --no-huge -m 512");
}

TEST(OpenDpdk, AddressInUseIsAnError) {
  NEED_EAL();
  ring_pair();
  const auto first = open_transport(options_for(test_eal_arguments));
  ASSERT_TRUE(first) << first.error();
  TransportOptions same = options_for(test_eal_arguments);
  same.bind = first->transport->bound();
  const auto second = open_transport(same);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error(), "bind tcp " + to_text(same.bind) + ": address already in use");
}

}  // namespace

}  // namespace starling::io
