// Runs clusters of member::Member on a network that loses, duplicates and reorders datagrams.
#include "sim/world/member_host.h"

#include <gtest/gtest.h>
#include <algorithm>

#include "node/member/base/go_text.h"
#include "node/member/mirror/tag_text.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

class MemberCluster : public testing::TestWithParam<std::uint32_t> {
 protected:
  static constexpr std::uint16_t size = 6;

  // The seed node starts last, so every other member has to retry its join.
  void SetUp() override {
    world_.network().conditions() = {.loss = 0.05, .duplicate = 0.05, .reorder = 0.05};
    for (std::uint16_t i = 1; i < size; ++i) start(i, name_of(NodeId{i}));
    run_for(3s);
    start(0, "n000");
    ASSERT_TRUE(converges());
    EXPECT_GE(hosts_[1]->logged("Join failed"), 2U);
    run_for(5s);
  }
  void start(std::uint16_t index, const std::string& name) {
    EngineOptions options = world_.engine_options(NodeId{index});
    options.name = name;
    options.meta = *member::metadata_of({{"role", index % 2 == 0 ? "web" : "db"}}, 5);
    member::Member& started = hosts_[index].emplace(world_, NodeId{index}, options).member();
    if (index == 0) return;
    started.start_joins({.retry_join = {"n000"}, .retry_interval = 1s, .seed = options.seed});
  }
  void run_for(Duration time) { world_.run_until(world_.now() + time); }
  bool eventually(const std::function<bool()>& done) {
    return world_.run_until(world_.now() + 10min, done);
  }
  bool converges() {
    return eventually([&] {
      return std::ranges::all_of(
          hosts_, [](const auto& host) { return !host || host->mirror.living() == size; });
    });
  }
  // Responses are single datagrams, so an operator repeats a request that reports too few.
  bool change_keys(member::KeyChange change, const std::string& key) {
    for (int attempt = 0; attempt < 10; ++attempt) {
      std::optional<std::string> result;
      hosts_[1]->member().keys().change(
          change, key, [&](const member::KeyOutcome& outcome, const std::string& error) {
            EXPECT_EQ(outcome.num_err, 0U);
            result = error;
          });
      EXPECT_TRUE(eventually([&] { return result.has_value(); }));
      if (result == "") return true;
    }
    return false;
  }

  World world_{{.seed = GetParam(),
                .nodes = size + 1,
                .encrypted = true,
                .shards = 1 + GetParam() % 2,
                .checked = false}};
  std::array<std::optional<MemberHost>, size + 1> hosts_;
};

TEST_P(MemberCluster, KeyRotationReachesEveryMemberAndFailsNone) {
  const std::string fresh(32, 'k');
  const std::string_view old = as_text(world_.keyring().keys()[0].bytes());
  ASSERT_TRUE(change_keys(member::KeyChange::install, member::base64_encode(fresh)));
  ASSERT_TRUE(change_keys(member::KeyChange::use, member::base64_encode(fresh)));
  ASSERT_TRUE(change_keys(member::KeyChange::remove, member::base64_encode(old)));
  run_for(30s);
  for (auto& host : std::span(hosts_).first(size)) {
    const auto keys = host->member().keys().keyring().keys();
    ASSERT_EQ(keys.size(), 1U);
    EXPECT_EQ(as_text(keys[0].bytes()), fresh);
    EXPECT_EQ(host->mirror.living(), size);
  }
}

TEST_P(MemberCluster, FilteredQueryIsDeliveredOnceToEachMatchingMember) {
  hosts_[0]->member().queries().send_query({.name = "load", .tags = {{"role", "^(db|cache)$"}}},
                                           {});
  run_for(10s);
  for (std::size_t i = 0; i < size; ++i) EXPECT_EQ(hosts_[i]->seen.size(), i % 2) << i;
}

TEST_P(MemberCluster, OwnerKeepsItsNameAndNewcomerLoses) {
  start(size, "n000");
  run_for(10s);
  EXPECT_FALSE(hosts_[size]->lost.empty());
  EXPECT_TRUE(hosts_[0]->lost.empty());
  EXPECT_GE(hosts_[0]->logged("majority in name conflict resolution"), 1U);
}

TEST_P(MemberCluster, AutoRejoinFindsAReplacedSeedAtANewAddress) {
  hosts_[0].reset();
  world_.links().move(NodeId{0});
  start(0, "replacement");
  EXPECT_TRUE(converges());
}

INSTANTIATE_TEST_SUITE_P(Seeds, MemberCluster, testing::Range(1U, 9U));

}  // namespace
}  // namespace starling::sim
