#include "agent/cluster/auto_rejoin.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "agent/dns/addresses.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// An engine with a members mirror. The tests control the time that AutoRejoin sees.
struct AutoRejoinFixture : EngineFixture {
  Log log{LogLevel::err, [](std::string_view) {}};
  Resolver resolver{loop};
  MembersMirror members{64};
  int found = 0;
  Instant now = EventLoop::now();

  explicit AutoRejoinFixture(std::string name) : EngineFixture(std::move(name)) {
    on_event = [this](const Event& event) {
      if (const auto* member = event.as<events::Member>()) members.apply(*member);
    };
    EXPECT_TRUE(run_until([&] { return joined.size() == 1; }));
  }
  std::string address() { return format_endpoint(engine->transport().bound()); }
  AutoRejoin auto_rejoin(std::vector<std::string> configured,
                         std::vector<std::string> earlier = {}) {
    return AutoRejoin(
        *engine, resolver, members, log,
        {.configured = std::move(configured), .earlier = std::move(earlier), .seed = 3},
        [this] { ++found; });
  }
  // Advances the time by one second, ticks, and waits for the attempt to finish.
  void tick(AutoRejoin& auto_rejoin) {
    now += 1s;
    auto_rejoin.tick(now, joined.size() - 1);
    EXPECT_TRUE(run_until([&] { return !auto_rejoin.busy(); }));
  }
  // Returns the number of completed dials.
  std::size_t dials() const {
    return static_cast<std::size_t>(std::ranges::count_if(log.ring(), [](const LogLine& line) {
      return line.text.find("agent: Partition check of") != std::string::npos;
    }));
  }
};

TEST(AutoRejoin, RejoinsThroughSnapshotMember) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({f.address(), "127.0.0.1:1"}, {other.address()});
  for (int second = 0; second < 100 && f.joined.size() == 1; ++second) f.tick(auto_rejoin);
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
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
  auto_rejoin.remember(f.now, other.engine->transport().bound());
  for (int second = 0; second < 100 && f.joined.size() == 1; ++second) f.tick(auto_rejoin);
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
}

TEST(AutoRejoin, DoesNotDialLiveMembers) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({f.address(), other.address()});
  for (int second = 0; second < 100 && f.joined.size() < 2; ++second) f.tick(auto_rejoin);
  ASSERT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
  const std::size_t dials = f.dials();
  for (int second = 0; second < 2000; ++second) f.tick(auto_rejoin);
  EXPECT_EQ(f.dials(), dials);
}

// An unresponsive name server blocks neither the other names nor the next attempt.
TEST(AutoRejoin, HungLookupDoesNotBlockOtherTargets) {
  AutoRejoinFixture other("b");
  AutoRejoinFixture f("a");
  const auto released = std::make_shared<std::atomic<bool>>(false);
  Resolver resolver(f.loop, AutoRejoin::concurrent_lookups,
                    [released](const std::string& text, std::uint16_t port) -> Resolver::Answer {
                      while (text == "hangs" && !*released) std::this_thread::sleep_for(1ms);
                      if (text == "hangs") return std::unexpected("no such host");
                      return resolve_join_target(text, port);
                    });
  AutoRejoin auto_rejoin(
      *f.engine, resolver, f.members, f.log,
      {.configured = {"hangs", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", other.address()},
       .seed = 3},
      [] {});
  EXPECT_TRUE(f.run_until([&] {
    auto_rejoin.tick(f.now += 1s, f.joined.size() - 1);
    return f.joined.size() == 2;
  }));
  EXPECT_TRUE(auto_rejoin.busy());
  *released = true;
  EXPECT_TRUE(f.run_until([&] { return !auto_rejoin.busy(); }));
}

TEST(AutoRejoin, MergesPartitions) {
  AutoRejoinFixture b("b"), c("c");
  AutoRejoinFixture f("a");
  AutoRejoin first = f.auto_rejoin({b.address()});
  for (int second = 0; second < 100 && f.joined.size() < 2; ++second) f.tick(first);
  ASSERT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
  AutoRejoin later = f.auto_rejoin({b.address(), c.address()});
  for (int second = 0; second < 1000 && f.joined.size() < 3; ++second) f.tick(later);
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 3; }));
}

// With no reachable peer, the delay grows to 30 seconds and the attempts continue.
TEST(AutoRejoin, BacksOffButRetriesUntilStopped) {
  AutoRejoinFixture f("a");
  AutoRejoin auto_rejoin = f.auto_rejoin({"127.0.0.1:1"});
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
  const AutoRejoin auto_rejoin = f.auto_rejoin({"127.0.0.1:1"});
  EXPECT_EQ(auto_rejoin.pause_max(0, 0), 30s);
  EXPECT_EQ(auto_rejoin.pause_max(1, 1), 5min);
  EXPECT_EQ(auto_rejoin.pause_max(100'000, 0), 100'000s);
  EXPECT_EQ(auto_rejoin.pause_max(1, 2), 30s);
  EXPECT_EQ(auto_rejoin.pause_max(100, 200), 100s);
}

}  // namespace
}  // namespace starling::agent
