#include "agent/discovery/service_index.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

std::vector<std::string> names_in(const ServiceIndex& index, std::string_view service, bool up) {
  std::vector<std::string> names;
  const ServiceIndex::Service* const found = index.find(service);
  if (found == nullptr) return names;
  const RowSet& rows = up ? found->up : found->rows;
  for (auto row = rows.next(0); row; row = rows.next(*row + 1)) {
    names.emplace_back(index.instances(*found, *row).at(0).member.name);
  }
  std::ranges::sort(names);
  return names;
}
using Names = std::vector<std::string>;

TEST(ServiceIndex, TracksTagAndStatusChanges) {
  SomeMembers members;
  members.put("early", {{"role", "web"}});
  ServiceIndex index(members.mirror, {});
  members.put("a", {{"svc.web", "8080"}, {"svc.db", "5432"}});
  EXPECT_EQ(names_in(index, "web", true), (Names{"a", "early"}));
  EXPECT_EQ(names_in(index, "db", true), Names{"a"});

  members.put("a", {{"svc.web", "8080 down"}, {"svc.db", "5432"}});
  EXPECT_EQ(names_in(index, "web", true), Names{"early"});
  EXPECT_EQ(names_in(index, "web", false), (Names{"a", "early"}));

  members.put("a", {{"svc.web", "8080"}}, MemberStatus::failed);
  EXPECT_EQ(names_in(index, "web", true), Names{"early"});
  EXPECT_EQ(index.find("db"), nullptr);

  members.put("early", {{"role", "web"}}, MemberStatus::left);
  EXPECT_EQ(names_in(index, "web", false), Names{"a"});
  members.reap("a");
  EXPECT_EQ(index.find("web"), nullptr);
  EXPECT_TRUE(index.all().empty());
}

// After random changes, the index equals a scan of all members.
TEST(ServiceIndex, AgreesWithFullScan) {
  SomeMembers members;
  ServiceIndex index(members.mirror, {});
  Rng rng(3);
  std::map<std::string, std::pair<Tags, MemberStatus>> now;
  for (int step = 0; step < 4000; ++step) {
    const std::string name = "m" + std::to_string(rng.below(300));
    if (rng.below(8) == 0) {
      if (now.erase(name) > 0) members.reap(name);
      continue;
    }
    Tags tags;
    for (const std::string service : {"a", "b", "c"}) {
      if (rng.below(2) == 0) tags["svc." + service] = rng.below(4) == 0 ? "80 down" : "80";
    }
    const auto status = static_cast<MemberStatus>(1 + rng.below(4));
    members.put(name, tags, status);
    now[name] = {tags, status};
  }
  for (const std::string service : {"a", "b", "c"}) {
    Names all, up;
    for (const auto& [name, state] : now) {
      const auto tag = state.first.find("svc." + service);
      if (tag == state.first.end() || state.second == MemberStatus::left) continue;
      all.push_back(name);
      if (state.second == MemberStatus::alive && tag->second == "80") up.push_back(name);
    }
    std::ranges::sort(all);
    std::ranges::sort(up);
    EXPECT_EQ(names_in(index, service, false), all);
    EXPECT_EQ(names_in(index, service, true), up);
    EXPECT_EQ(index.find(service)->instances, all.size());
    EXPECT_EQ(index.find(service)->instances_up, up.size());
    EXPECT_GT(up.size(), 10U);
  }
}

TEST(ServiceIndex, IndexesEveryServiceAndForgetsReapedOnes) {
  SomeMembers members;
  ServiceIndex index(members.mirror, {});
  for (int i = 0; i < 2000; ++i)
    members.put(std::to_string(i), {{"svc.s" + std::to_string(i), "80"}});
  EXPECT_EQ(index.all().size(), 2000U);
  for (int i = 0; i < 2000; ++i) members.reap(std::to_string(i));
  EXPECT_TRUE(index.all().empty());
}

TEST(ServiceIndex, UniqueRolesDoNotCrowdOutServices) {
  SomeMembers members;
  ServiceIndex index(members.mirror, {});
  for (int i = 0; i < 2000; ++i) {
    members.put("m" + std::to_string(i), {{"role", "node-" + std::to_string(i)}});
  }
  members.put("web-1", {{"role", "other"}, {"svc.web", "80"}});
  ASSERT_NE(index.find("web"), nullptr);
  EXPECT_EQ(index.find("web")->up.size(), 1U);
}

}  // namespace
}  // namespace starling::agent
