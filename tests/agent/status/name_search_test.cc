#include "agent/status/name_search.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "core/base/hash.h"
#include "core/swim/versions.h"

namespace starling::agent {
namespace {

TEST(NameSearch, ObserversAreStarlingPredecessorsOnRing) {
  MembersMirror members;
  std::vector<std::pair<std::uint64_t, std::string>> before;
  const std::uint64_t position = to_number(hash_name("x"));
  for (int i = 0; i < 40; ++i) {
    const std::string name = "n" + std::to_string(i);
    const bool starling = i % 2 == 0;
    members.apply({.change = MemberEventKind::join,
                   .status = i == 10 ? MemberStatus::failed : MemberStatus::alive,
                   .versions = {.abilities = starling ? ability_heartbeats : std::uint8_t{0}},
                   .name = name});
    if (starling && i != 10) before.emplace_back(position - to_number(hash_name(name)), name);
  }
  std::ranges::sort(before);
  const std::array requested{hash_name("n7"), hash_name("unknown")};
  NameSearch search("x", requested);
  std::size_t batches = 1;
  while (search.scan_more(members, 7)) ++batches;
  EXPECT_EQ(batches, 6U);
  EXPECT_EQ(search.observers(),
            (std::vector<std::string>{before[0].second, before[1].second, before[2].second}));
  EXPECT_EQ(search.name_of(requested[0]), "n7");
  EXPECT_EQ(search.name_of(requested[1]), "");
  EXPECT_EQ(search.name_of(hash_name("n8")), "") << "this hash was not requested";
}

TEST(NameSearch, EndpointResolvesToLiveMember) {
  const std::array<Endpoint, 2> endpoints{
      {{IpAddress::v4(127, 0, 0, 3), 7946}, {IpAddress::v4(127, 0, 0, 3), 7947}}};
  MembersMirror members;
  for (const bool live : {false, true}) {
    events::Member member{.change = MemberEventKind::join,
                          .status = live ? MemberStatus::alive : MemberStatus::failed,
                          .name = live ? "new" : "old"};
    member.endpoint = endpoints[0];
    members.apply(member);
  }
  NameSearch search("x", {}, endpoints);
  EXPECT_FALSE(search.scan_more(members, 10));
  EXPECT_EQ(search.name_at(endpoints[0]), "new");
  EXPECT_EQ(search.name_at(endpoints[1]), "");
}

}  // namespace
}  // namespace starling::agent
