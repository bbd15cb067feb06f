#include "io/dpdk/route_monitor.h"

#include <fcntl.h>
#include <net/if.h>
#include <sched.h>

#include "io/errno_text.h"
#include "tests/io/conformance/harness.h"

namespace starling::io {
namespace {

// Runs in a network namespace of its own. There are no periodic rebuilds, so only notifications can
// change the table.
class RouteMonitorTest : public testing::Test {
 protected:
  static constexpr int by_kernel = 0;

  void SetUp() override {
    if (::unshare(CLONE_NEWNET) != 0)
      GTEST_SKIP() << "create a network namespace: " << errno_text(errno);
    ip("link add near type veth peer name far");
    for (const std::string link : {"lo", "near", "far"}) ip("link set " + link + " up");
    ip("addr add 10.0.0.1/24 dev near");
    ip("neigh add 10.0.0.2 lladdr 2:0:0:0:0:2 dev near");
    ip("neigh add 10.0.0.3 lladdr 2:0:0:0:0:3 dev near");
    ip("route add default via 10.0.0.2");
    start("10.0.0.1");
  }
  void TearDown() override { ::setns(original.descriptor(), CLONE_NEWNET); }

  static void ip(const std::string& words) {
    ASSERT_EQ(std::system(("ip " + words).c_str()), 0) << words;
  }
  static bool eventually(const std::function<bool()>& done) {
    return until(done, [] { ::usleep(1'000); });
  }
  void start(std::string_view bound, std::size_t prefixes_max = 100) {
    monitor =
        RouteMonitor::start({.local = LocalAddress::from({}, endpoint_from(bound, 7946)->endpoint),
                             .interface = InterfaceIndex{::if_nametoindex("near")},
                             .refresh_interval = std::chrono::hours(1),
                             .prefixes_max = prefixes_max})
            .value();
  }
  // Waits until the next hop for `to` has a MAC that ends in `octet`.
  bool routes(std::string_view to, int octet, std::size_t bytes = 100) {
    return eventually([&] {
      RouteMonitor::View view;
      monitor->update(view);
      const auto route = view.table->find(address_from(to)->endpoint.address);
      return (route.use(bytes) ? std::to_integer<int>(route.hop.mac.octets[5]) : by_kernel) ==
             octet;
    });
  }

  File original{::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)};
  std::unique_ptr<RouteMonitor> monitor;
};

TEST_F(RouteMonitorTest, LeavesLocalUnresolvedAndOtherInterfacesToTheKernel) {
  ip("route add 192.0.2.0/24 dev far");
  for (const char* const to :
       {"192.0.2.5", "127.0.0.1", "10.0.0.1", "10.0.0.4", "10.0.0.255", "224.0.0.1"}) {
    EXPECT_TRUE(routes(to, by_kernel)) << to;
  }
  EXPECT_TRUE(routes("10.0.0.3", 3));
  EXPECT_TRUE(routes("192.0.3.0", 2));
}

TEST_F(RouteMonitorTest, FollowsNeighborsAndRoutes) {
  ip("neigh replace 10.0.0.2 lladdr 2:0:0:0:0:9 dev near");
  EXPECT_TRUE(routes("192.0.2.5", 9));
  ip("route replace default via 10.0.0.3");
  EXPECT_TRUE(routes("192.0.2.5", 3));
  ip("neigh del 10.0.0.3 dev near");
  EXPECT_TRUE(routes("192.0.2.5", by_kernel));
}

TEST_F(RouteMonitorTest, FollowsRulesBySourceAndDestination) {
  ip("route add default via 10.0.0.3 table 7");
  start("10.0.0.1");
  ip("rule add from 10.0.0.1 to 192.0.2.64/26 ipproto udp sport 7946 table 7");
  EXPECT_TRUE(routes("192.0.2.127", 3));
  EXPECT_TRUE(routes("192.0.2.63", 2));
  EXPECT_TRUE(routes("192.0.2.128", 2));
}

TEST_F(RouteMonitorTest, FollowsLinkAndRouteMtu) {
  ip("link set near mtu 1400");
  EXPECT_TRUE(routes("192.0.2.5", by_kernel, 1401));
  ip("route add 192.0.2.0/24 via 10.0.0.2 mtu 1280");
  EXPECT_TRUE(routes("192.0.2.5", by_kernel, 1281));
  EXPECT_TRUE(routes("192.0.2.5", 2, 1280));
  EXPECT_TRUE(routes("192.0.3.5", 2, 1400));
}

TEST_F(RouteMonitorTest, WildcardRoutesBothFamiliesThroughAnIpv6Gateway) {
  start("[::]:7946");
  ip("addr add fd00::1/64 dev near nodad");
  ip("neigh add fd00::6 lladdr 2:0:0:0:0:6 dev near");
  ip("route add fd01::/32 via fd00::6");
  ip("route add 192.0.2.0/24 via inet6 fd00::6");
  for (const char* const to : {"fd00::6", "fd01::5", "192.0.2.5"}) EXPECT_TRUE(routes(to, 6)) << to;
}

TEST_F(RouteMonitorTest, RevalidatesAStaleNeighborThatIsInUse) {
  ip("neigh replace 10.0.0.2 lladdr 2:0:0:0:0:2 dev near nud stale");
  ASSERT_TRUE(routes("192.0.2.5", 2));
  ip("link set near mtu 1400");  // causes a rebuild
  EXPECT_TRUE(
      eventually([] { return std::system("ip neigh show 10.0.0.2 | grep -q STALE") != 0; }));
}

TEST_F(RouteMonitorTest, TooManyPrefixesLeaveAllPacketsToTheKernel) {
  start("10.0.0.1", 2);
  EXPECT_TRUE(routes("192.0.2.5", by_kernel));
}

}  // namespace
}  // namespace starling::io
