#include "agent/base/dns/addresses.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(Addresses, Format) {
  EXPECT_EQ(format_endpoint({IpAddress::v4(127, 0, 0, 1), 7946}), "127.0.0.1:7946");
  EXPECT_EQ(format_endpoint({*io::parse_address("::1"), 80}), "[::1]:80");
  EXPECT_EQ(format_endpoint({*io::parse_address("::ffff:10.0.0.1"), 80}), "10.0.0.1:80");
  EXPECT_EQ(format_endpoint({{}, 7}), ":7");
  EXPECT_EQ(format_address({}), "<nil>");
}

TEST(Addresses, JoinTargets) {
  const auto named = resolve_join_target("b/127.0.0.1:9", 7946);
  ASSERT_TRUE(named);
  EXPECT_EQ(named->node_name, "b");
  EXPECT_EQ(named->endpoints, (std::vector<Endpoint>{{IpAddress::v4(127, 0, 0, 1), 9}}));
  EXPECT_EQ(resolve_join_target("127.0.0.1", 7946)->endpoints[0].port, 7946);
  EXPECT_EQ(resolve_join_target("/x", 1).error(), "empty node name provided");
  EXPECT_FALSE(resolve_join_target("127.0.0.1:99999", 1));
  EXPECT_EQ(io::resolve("").error(), "lookup : no such host");
}

TEST(Addresses, RejectsJoinEntriesThatCannotResolve) {
  for (const char* entry : {"10.0.0.1", "fd00::1", "[fd00::1]:1", "web 1/db_1.example.:7946",
                            "_serf._tcp", "exec=discover addrs provider=aws"}) {
    EXPECT_EQ(validate_join_entry(entry), std::nullopt) << entry;
  }
  for (const char* entry : {"", ":7946", "a,b", "a b", "a:0", "a:http", "http://a", "10.0.0.0/24",
                            "10.0.0.256", "$(SEED)", "exec= ", "provider=k8s kubeconfig=/config"}) {
    EXPECT_TRUE(validate_join_entry(entry)) << entry;
  }
}

}  // namespace
}  // namespace starling::agent
