#include "agent/join_manager.h"

#include "agent/base/dns/addresses.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct JoinManagerFixture : EngineFixture {
  Config config;

  explicit JoinManagerFixture(const std::string& name) : EngineFixture(name) {
    config.node_name = name;
    EXPECT_TRUE(run_until([&] { return joined.size() == 1; }));
  }
  std::string address() { return format_endpoint(engine->transport().bound()); }
  JoinManager join_manager() {
    return JoinManager({.config = config,
                        .log = log,
                        .engine = *engine,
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
  EXPECT_TRUE(f.run_until([&] { return f.joined.size() == 2; }));
}

TEST(JoinManager, DoesNotRejoinWhenAutoRejoinIsDisabled) {
  JoinManagerFixture other("b");
  JoinManagerFixture f("a");
  f.config.start_join = {other.address()};
  f.config.disable_auto_rejoin = true;
  JoinManager join_manager = f.join_manager();
  const Instant until = EventLoop::now() + 3s;  // the first attempt would start after 2 s
  while (EventLoop::now() < until) f.loop.run_once(20ms);
  EXPECT_EQ(f.joined.size(), 1U);
}

}  // namespace
}  // namespace starling::agent
