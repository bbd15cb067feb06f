#include "node/member/join/auto_rejoin.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

using namespace std::chrono_literals;

// The tests control the time that AutoRejoin sees.
struct AutoRejoinFixture : MemberFixture {
  int found = 0;
  Instant time = now();
  std::optional<Lookup> hung;

  explicit AutoRejoinFixture(const std::string& name) : MemberFixture(name) {
    EXPECT_TRUE(run_until([&] { return mirror.size() == 1; }));
  }
  void resolve(Lookup lookup) override {
    EXPECT_TRUE(lookup.background);
    if (lookup.target != "hangs") return MemberFixture::resolve(std::move(lookup));
    EXPECT_FALSE(hung);
    hung = std::move(lookup);
  }
  AutoRejoin auto_rejoin(std::vector<std::string> configured, std::vector<Endpoint> earlier = {}) {
    return AutoRejoin(
        member().context(), mirror,
        {.configured = std::move(configured), .earlier = std::move(earlier), .seed = 3},
        [this] { ++found; });
  }
  // Advances the time by one second, ticks, and waits for the attempt to finish.
  void tick(AutoRejoin& auto_rejoin) {
    time += 1s;
    auto_rejoin.tick(time, mirror.size() - 1);
    EXPECT_TRUE(run_until([&] { return !auto_rejoin.busy(); }));
  }
  // Returns the number of completed dials.
  std::size_t dials() const { return logged("agent: Partition check of"); }
};

TEST(AutoRejoin, RejoinsThroughSnapshotMember) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({f.address(), "n009"}, {other.endpoint()});
  for (int second = 0; second < 100 && f.mirror.size() == 1; ++second) f.tick(auto_rejoin);
  EXPECT_TRUE(f.run_until([&] { return f.mirror.size() == 2; }));
  f.tick(auto_rejoin);
  EXPECT_EQ(f.found, 1);
}

// The engine reconnects to failed members only until it reaps them.
TEST(AutoRejoin, RejoinsThroughReapedMember) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({});
  for (int second = 0; second < 100; ++second) f.tick(auto_rejoin);
  EXPECT_EQ(f.dials(), 0U);
  auto_rejoin.remember(f.time, other.endpoint());
  for (int second = 0; second < 100 && f.mirror.size() == 1; ++second) f.tick(auto_rejoin);
  EXPECT_TRUE(f.run_until([&] { return f.mirror.size() == 2; }));
}

TEST(AutoRejoin, DoesNotDialLiveMembers) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({f.address(), other.address()});
  for (int second = 0; second < 100 && f.mirror.size() < 2; ++second) f.tick(auto_rejoin);
  ASSERT_TRUE(f.run_until([&] { return f.mirror.size() == 2; }));
  const std::size_t dials = f.dials();
  for (int second = 0; second < 2000; ++second) f.tick(auto_rejoin);
  EXPECT_EQ(f.dials(), dials);
}

// An unresponsive name server blocks neither the other names nor the next attempt.
TEST(AutoRejoin, HungLookupDoesNotBlockOtherTargets) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({"hangs", "n007", "n008", "n009", other.address()});
  f.world.links().close(f.node, other.node);
  ASSERT_TRUE(f.run_until([&] {
    auto_rejoin.tick(f.time += 1s, 0);
    return f.hung.has_value();
  }));
  f.world.links().open_again(f.node, other.node);
  EXPECT_TRUE(f.run_until([&] {
    auto_rejoin.tick(f.time += 1s, f.mirror.size() - 1);
    return f.mirror.size() == 2;
  }));
  EXPECT_TRUE(auto_rejoin.busy());
  f.hung.value().done(std::unexpected("no such host"));
  EXPECT_TRUE(f.run_until([&] { return !auto_rejoin.busy(); }));
}

TEST(AutoRejoin, MergesPartitions) {
  AutoRejoinFixture b("b"), c("c");
  AutoRejoinFixture f("a");
  AutoRejoin first = f.auto_rejoin({b.address()});
  for (int second = 0; second < 100 && f.mirror.size() < 2; ++second) f.tick(first);
  ASSERT_TRUE(f.run_until([&] { return f.mirror.size() == 2; }));
  AutoRejoin later = f.auto_rejoin({b.address(), c.address()});
  for (int second = 0; second < 1000 && f.mirror.size() < 3; ++second) f.tick(later);
  EXPECT_TRUE(f.run_until([&] { return f.mirror.size() == 3; }));
}

// With no reachable peer, the delay grows to 30 seconds and the attempts continue.
TEST(AutoRejoin, BacksOffButRetriesUntilStopped) {
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({"n009"});
  for (int second = 0; second < 100; ++second) f.tick(auto_rejoin);
  const std::size_t early = f.dials();
  EXPECT_GE(early, 5U);
  EXPECT_LE(early, 12U);
  for (int second = 0; second < 3000; ++second) f.tick(auto_rejoin);
  const std::size_t later = f.dials() - early;
  EXPECT_GE(later, 100U);
  EXPECT_LE(later, 200U);
  auto_rejoin.stop();
  for (int second = 0; second < 100; ++second) f.tick(auto_rejoin);
  EXPECT_EQ(f.dials(), early + later);
}

// A large cluster makes about one check per second in total. An agent with more missing members
// than live peers is probably on the smaller side of a partition.
TEST(AutoRejoin, MaximumDelayGrowsWithClusterSize) {
  AutoRejoinFixture f("a");
  const AutoRejoin auto_rejoin = f.auto_rejoin({"n009"});
  EXPECT_EQ(auto_rejoin.pause_max(0, 0), 30s);
  EXPECT_EQ(auto_rejoin.pause_max(1, 1), 5min);
  EXPECT_EQ(auto_rejoin.pause_max(100'000, 0), 100'000s);
  EXPECT_EQ(auto_rejoin.pause_max(1, 2), 30s);
  EXPECT_EQ(auto_rejoin.pause_max(100, 200), 100s);
}

}  // namespace
}  // namespace starling::member
