#include "agent/discovery/service_checks.h"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <thread>

#include <gtest/gtest.h>

#include "agent/base/listen_socket.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
constexpr Duration tags_timeout = 60s;

TEST(CheckedState, ChangesAfterRiseOrFallConsecutiveResults) {
  const CheckSpec check{.rise = 2, .fall = 3};
  CheckedState state;
  EXPECT_FALSE(state.take(true, check));
  EXPECT_TRUE(state.is_contradicted());
  EXPECT_FALSE(state.take(false, check));
  EXPECT_FALSE(state.take(true, check));
  EXPECT_TRUE(state.take(true, check));
  EXPECT_TRUE(state.up());
  EXPECT_FALSE(state.is_contradicted());
  for (int i = 0; i < 10; ++i) {  // every third check passes
    EXPECT_FALSE(state.take(false, check));
    EXPECT_FALSE(state.take(false, check));
    EXPECT_FALSE(state.take(true, check));
  }
  state.take(false, check);
  state.take(false, check);
  EXPECT_TRUE(state.take(false, check));
  EXPECT_FALSE(state.up());
}

// Applies tag changes and reports the new tags back to the checks, as the agent does.
class ServiceChecksTest : public ::testing::Test {
 protected:
  std::unique_ptr<ServiceChecks> make(Duration tags_interval) {
    auto checks = std::make_unique<ServiceChecks>(
        loop, log,
        [this](const TagsRequest& change, const auto& done) {
          ++changes;
          if (full && !change.tags.empty()) return done("Encoded length of tags exceeds limit");
          if (change.tags.contains("svc.large"))
            return done("Encoded length of tags exceeds limit");
          for (const auto& [key, value] : change.tags) tags[key] = value;
          for (const std::string& key : change.delete_tags) tags.erase(key);
          subscriber->on_tags_changed(tags);
          done("");
        },
        ServiceChecks::Options{.tags_interval = tags_interval, .recheck_interval = 1ms});
    subscriber = checks.get();
    return checks;
  }
  template <class Condition>
  bool wait_until(Condition&& condition) {
    const Instant until = EventLoop::now() + tags_timeout;
    while (!condition() && EventLoop::now() < until) loop.run_once(10ms);
    return condition();
  }
  static ServiceSpec service(const std::string& name, CheckSpec::Kind kind,
                             const std::string& what) {
    return {.name = name,
            .port = 80,
            .check = CheckSpec{.kind = kind, .what = what, .interval = 1ms, .timeout = 30s}};
  }

  // Gives web a passing or failing check and waits until its state follows.
  void set_web_check(ServiceChecks& checks, bool up) {
    checks.set({service("web", CheckSpec::Kind::script, up ? "exit 0" : "exit 1")});
    EXPECT_TRUE(wait_until([&] { return checks.is_up("web") == up; }));
  }
  void set_web_by_hand(ServiceChecks& checks, const std::string& value) {
    tags["svc.web"] = value;
    checks.on_tags_changed(tags);
  }

  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  ServiceChecks* subscriber = nullptr;
  Tags tags;
  int changes = 0;
  bool full = false;  // tags cannot grow
};

TEST_F(ServiceChecksTest, PublishesScriptAndTcpResultsInTags) {
  using Kind = CheckSpec::Kind;
  auto listen_socket = ListenSocket::open("127.0.0.1:0");
  ASSERT_TRUE(listen_socket);
  const std::string address = "127.0.0.1:" + std::to_string(listen_socket->bound().port);
  const std::string file = ::testing::TempDir() + "service-is-well-" + std::to_string(getpid());
  std::ofstream(file) << "well";
  const auto checks = make(1ms);
  std::vector<ServiceSpec> services{service("script", Kind::script, "test -e " + file),
                                    service("port", Kind::tcp, address),
                                    service("never", Kind::script, "exit 3")};
  checks->set(services);
  EXPECT_TRUE(wait_until([&] { return tags == Tags{{"svc.script", "80"}, {"svc.port", "80"}}; }));
  std::remove(file.c_str());
  EXPECT_TRUE(wait_until([&] { return tags["svc.script"] == "80 down exit 1"; }));
  listen_socket->close();
  EXPECT_TRUE(wait_until([&] { return tags["svc.port"] == "80 down refused"; }));
  EXPECT_FALSE(tags.contains("svc.never"));

  // Removing a service deletes its tag.
  services.erase(services.begin());
  checks->set(services);
  EXPECT_FALSE(tags.contains("svc.script"));
}

// After a reload, the cluster still has the result of the previous check.
TEST_F(ServiceChecksTest, ChangedCheckStartsFromPreviousState) {
  const auto checks = make(1ms);
  checks->set({service("web", CheckSpec::Kind::script, "exit 0")});
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  checks->set({service("web", CheckSpec::Kind::script, "exit 1")});
  EXPECT_TRUE(checks->is_up("web"));
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80 down exit 1"; }));
}

// A state change that races with a reload is detected again.
TEST_F(ServiceChecksTest, ReloadLosesNoStateChange) {
  const auto checks = make(1ms);
  const std::string file = ::testing::TempDir() + "reloaded-" + std::to_string(getpid());
  const std::string asked = file + "-asked";
  std::ofstream(file) << "well";
  const std::vector<ServiceSpec> services{
      service("web", CheckSpec::Kind::script, "echo >>" + asked + "; test -e " + file)};
  checks->set(services);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  std::remove(file.c_str());
  // Wait, without running the control loop, until the worker has marked the service down.
  const auto times = [&] { return std::filesystem::file_size(asked); };
  for (const auto before = times(); times() < before + 6;) std::this_thread::sleep_for(1ms);
  checks->set(services);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80 down exit 1"; }));
  std::remove(asked.c_str());
}

TEST_F(ServiceChecksTest, RetriesRejectedTagChange) {
  const auto checks = make(1ms);
  checks->set({service("web", CheckSpec::Kind::script, "exit 0")});
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  full = true;
  checks->set({service("web", CheckSpec::Kind::script, "exit 1")});
  EXPECT_TRUE(wait_until([&] { return changes >= 2; }));
  full = false;
  EXPECT_TRUE(wait_until([&] { return tags == Tags{{"svc.web", "80 down exit 1"}}; }));
}

TEST_F(ServiceChecksTest, OversizedTagDoesNotBlockOthers) {
  const auto checks = make(100ms);
  const ServiceSpec large = service("large", CheckSpec::Kind::script, "exit 0");
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  checks->set({large, service("web", CheckSpec::Kind::script, "exit 0")});
  EXPECT_TRUE(wait_until([&] { return checks->is_up("large"); }));
  checks->set({large, service("web", CheckSpec::Kind::script, "exit 1")});
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80 down exit 1"; }));
}

TEST_F(ServiceChecksTest, DrainEndsAfterUnpublishedShortFailure) {
  const auto checks = make(2s);
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  set_web_by_hand(*checks, "80 draining");
  set_web_check(*checks, false);
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
}

TEST_F(ServiceChecksTest, DrainAfterRecoveryIsKept) {
  const auto checks = make(1s);
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
  set_web_check(*checks, false);
  set_web_check(*checks, true);
  set_web_by_hand(*checks, "80 draining");
  for (const Instant until = EventLoop::now() + 1200ms; EventLoop::now() < until;)
    loop.run_once(10ms);
  EXPECT_EQ(tags["svc.web"], "80 draining");
}

TEST_F(ServiceChecksTest, NewCheckSetsTagDownUntilItPasses) {
  const auto checks = make(10min);
  set_web_by_hand(*checks, "80");
  set_web_check(*checks, false);
  ASSERT_EQ(tags["svc.web"], "80 down");
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
}

TEST_F(ServiceChecksTest, RevertsManualUpWhileCheckFails) {
  const auto checks = make(10min);
  checks->set({service("web", CheckSpec::Kind::script, "exit 1")});
  checks->on_tags_changed({{"svc.web", "80 draining"}});
  EXPECT_EQ(changes, 0);
  checks->on_tags_changed({{"svc.web", "80"}});
  EXPECT_EQ(tags["svc.web"], "80 down");
}

// The check passes too briefly to be published, and a deployment sets the service to up.
TEST_F(ServiceChecksTest, ManualUpIsRevertedWhenCheckFailsAgain) {
  const auto checks = make(2s);
  checks->set({service("web", CheckSpec::Kind::script, "exit 1")});
  checks->on_tags_changed({{"svc.web", "80"}});
  checks->set({service("web", CheckSpec::Kind::script, "exit 0")});
  EXPECT_TRUE(wait_until([&] { return checks->is_up("web"); }));
  tags["svc.web"] = "80";
  checks->on_tags_changed(tags);
  checks->set({service("web", CheckSpec::Kind::script, "exit 1")});
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80 down exit 1"; }));
}

// The tags change at most once per interval, whatever the check returns.
TEST_F(ServiceChecksTest, RateLimitsTagChangesOfFlappingCheck) {
  const auto checks = make(10min);
  const std::string file = ::testing::TempDir() + "flapping-" + std::to_string(getpid());
  ServiceSpec flapping =
      service("web", CheckSpec::Kind::script,
              "if test -e " + file + "; then rm " + file + "; else touch " + file + "; exit 1; fi");
  flapping.check->rise = flapping.check->fall = 1;
  checks->set({flapping});
  EXPECT_TRUE(wait_until([&] { return changes == 1; }));
  for (int i = 0; i < 50; ++i) loop.run_once(10ms);
  EXPECT_EQ(changes, 1);
  std::remove(file.c_str());
}

TEST_F(ServiceChecksTest, PublishedReasonDoesNotDelayRecovery) {
  const auto checks = make(10min);
  set_web_by_hand(*checks, "80 down");
  set_web_check(*checks, false);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80 down exit 1"; }));
  set_web_check(*checks, true);
  EXPECT_TRUE(wait_until([&] { return tags["svc.web"] == "80"; }));
}

TEST_F(ServiceChecksTest, ReloadKeepsTtlStateAndDoesNotExtendIt) {
  const auto checks = make(1ms);
  ServiceSpec web = service("web", CheckSpec::Kind::ttl, "");
  web.check->ttl = 100ms;
  checks->set({web});
  EXPECT_NE(checks->update({.id = "web", .status = "warning", .output = ""}).text, "");
  EXPECT_EQ(checks->update({.id = "web", .status = "passing", .output = ""}).text, "");
  checks->set({web});
  EXPECT_TRUE(checks->is_up("web"));
  EXPECT_TRUE(wait_until([&] {
    checks->set({web});
    return tags["svc.web"] == "80 down ttl";
  }));
}

}  // namespace
}  // namespace starling::agent
