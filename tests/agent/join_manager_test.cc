#include "agent/join_manager.h"

#include "agent/dns/addresses.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct JoinManagerFixture : EngineFixture {
  Config config;
  Log log{LogLevel::err, [](std::string_view) {}};
  MembersMirror members{64};
  Resolver resolver{loop};

  explicit JoinManagerFixture(const std::string& name) : EngineFixture(name) {
    config.node_name = name;
    on_event = [this](const Event& event) {
      if (const auto* member = event.as<events::Member>()) members.apply(*member);
    };
    EXPECT_TRUE(run_until([&] { return joined.size() == 1; }));
  }
  std::string address() { return format_endpoint(engine->transport().bound()); }
  JoinManager join_manager() {
    return JoinManager({.config = config,
                        .log = log,
                        .members = members,
                        .engine = *engine,
                        .resolver = resolver,
                        .snapshot = nullptr,
                        .bind = engine->transport().bound(),
                        .advertise = engine->transport().bound(),
                        .seed = 3});
  }
};

TEST(JoinManager, RetryJoinReachesConfiguredAddress) {
  JoinManagerFixture other("b");
  JoinManagerFixture f("a");
  f.config.retry_join = {other.address()};
  f.config.retry_interval = 100ms;
  JoinManager join_manager = f.join_manager();
  join_manager.start_retry_join([] { ADD_FAILURE(); });
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
}

TEST(JoinManager, ReportsExhaustionAfterLastAttempt) {
  JoinManagerFixture f("a");
  f.config.retry_join = {"127.0.0.1:1"};
  f.config.retry_interval = 10ms;
  f.config.retry_max_attempts = 1;
  JoinManager join_manager = f.join_manager();
  bool exhausted = false;
  join_manager.start_retry_join([&] { exhausted = true; });
  EXPECT_TRUE(f.run_until([&] { return exhausted; }));
}

// An isolated agent also retries addresses that were configured only for the initial join.
TEST(JoinManager, IsolatedAgentRejoinsThroughStartJoinAddress) {
  JoinManagerFixture other("b");
  JoinManagerFixture f("a");
  f.config.start_join = {other.address()};
  JoinManager join_manager = f.join_manager();
  Instant now = EventLoop::now();
  for (int second = 0; second < 10; ++second) join_manager.tick(now += 1s, 0);
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
}

TEST(JoinManager, DoesNotRejoinWhenAutoRejoinIsDisabled) {
  JoinManagerFixture other("b");
  JoinManagerFixture f("a");
  f.config.start_join = {other.address()};
  f.config.disable_auto_rejoin = true;
  JoinManager join_manager = f.join_manager();
  Instant now = EventLoop::now();
  for (int second = 0; second < 10; ++second) join_manager.tick(now += 1s, 0);
  const Instant until = EventLoop::now() + 300ms;
  while (EventLoop::now() < until) f.loop.run_once(20ms);
  EXPECT_EQ(f.joined.size(), 1U);
}

}  // namespace
}  // namespace starling::agent
