#include "agent/discovery/address_index.h"

#include <gtest/gtest.h>

#include "agent/config/service_tag.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

TEST(AddressIndex, FollowsAddressTagAndStatusChanges) {
  using Found = std::set<std::string>;
  const IpAddress first = IpAddress::v4(10, 0, 0, 1), own = IpAddress::v4(10, 0, 0, 2);
  const IpAddress moved = parse_service_address("fd00::1").value();
  SomeMembers members;
  members.put("a", {{"svc.web", "10.0.0.2:80"}});
  AddressIndex index(members.mirror, nullptr);
  EXPECT_EQ(index.names_at(first), Found{"a.node"});
  EXPECT_EQ(index.names_at(own), Found{"web.service"});
  members.put("a", {{"svc.web", "10.0.0.2:80"}}, MemberStatus::failed);
  EXPECT_EQ(index.names_at(first), Found());
  EXPECT_EQ(index.names_at(own), Found());
  members.put("a", {}, MemberStatus::alive, moved);
  EXPECT_EQ(index.names_at(moved), Found{"a.node"});
  members.reap("a");
  for (int i = 0; i < 100; ++i) members.put(std::to_string(i), {});
  EXPECT_EQ(index.names_at(moved), Found());
  EXPECT_EQ(index.names_at(first).size(), AddressIndex::members_max);
}

TEST(AddressIndex, ParsesReverseNames) {
  EXPECT_EQ(parse_reverse_name("7.1.0.10.in-addr.arpa"), IpAddress::v4(10, 0, 1, 7));
  EXPECT_EQ(parse_reverse_name("0.10.in-addr.arpa"), IpAddress());
  EXPECT_EQ(parse_reverse_name("256.1.0.10.in-addr.arpa"), IpAddress());
  EXPECT_EQ(parse_reverse_name("example.com"), std::nullopt);
}

}  // namespace
}  // namespace starling::agent
