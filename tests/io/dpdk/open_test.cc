#include "io/dpdk/open.h"

#include "io/open.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

TransportOptions options_for(std::string arguments) {
  return {.bind = loopback_v4(),
          .choice = TransportChoice::dpdk,
          .dpdk_arguments = std::move(arguments),
          .dpdk_device = Device::name_of(ring_pair().b)};
}

TEST(OpenDpdk, OpensNamedDeviceAndReportsIt) {
  NEED_EAL();
  ring_pair();
  auto opened = open_transport(options_for(test_eal_arguments));
  ASSERT_TRUE(opened) << opened.error();
  EXPECT_EQ(opened->transport->name(), "dpdk");
  EXPECT_TRUE(opened->reason.starts_with("dpdk: " + Device::name_of(ring_pair().b)))
      << opened->reason;
  EXPECT_NE(opened->reason.find("(net_ring), built-in neighbor resolution, ordinary pages"),
            std::string::npos)
      << opened->reason;
  EXPECT_NE(opened->transport->bound().port, 0);
  EXPECT_EQ(opened->transport->numa_node(), 0U);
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

TEST(OpenDpdk, AmbiguousOrUnknownDeviceIsAnErrorThatListsDevices) {
  NEED_EAL();
  TransportOptions options = options_for(test_eal_arguments);
  for (const char* const name : {"", "net_none"}) {
    options.dpdk_device = name;
    const auto opened = open_transport(options);
    ASSERT_FALSE(opened);
    EXPECT_TRUE(opened.error().contains("available=" + Device::name_of(ring_pair().a)))
        << opened.error();
  }
}

}  // namespace

}  // namespace starling::io
