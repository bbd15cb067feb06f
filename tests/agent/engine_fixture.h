// A real engine on loopback sockets, for testing the components directly above it.
#pragma once

#include <gtest/gtest.h>

#include "agent/host/engine_runner.h"
#include "agent/host/hosting.h"
#include "io/open.h"

namespace starling::agent {

// Fixture options, chiefly the members to host in addition to the local member.
struct EngineFixtureOptions {
  std::vector<HostedSpec> hosted;
  std::uint32_t hosted_max = 64;
  Keyring keyring;
  // Default query timeout, in units of 100 ms.
  unsigned query_timeout_mult = SerfOptions().query_timeout_mult;
  std::uint32_t members_max = 64;
};

struct EngineFixture {
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  MembersMirror members;
  std::vector<std::string> joined;  // names of member-join events
  std::function<void(const Event&)> on_event = [](const Event&) {};
  std::unique_ptr<EngineRunner> engine;

  explicit EngineFixture(std::string name, const EngineFixtureOptions& hosting = {})
      : members(hosting.members_max) {
    EngineOptions options;
    options.name = std::move(name);
    options.seed = 7;
    options.entropy.fill(std::byte{7});
    options.meta = "\xff\x80";
    options.swim = SwimOptions::of(Profile::local);
    // Long timeouts, so that an engine thread starved of CPU does not cause failures.
    options.swim.suspicion_mult = 10;
    options.swim.stream_timeout = std::chrono::seconds(30);
    options.serf.broadcast_timeout = std::chrono::seconds(60);
    options.capacity.members_max = hosting.members_max;
    options.keyring = hosting.keyring;
    options.serf.query_timeout_mult = hosting.query_timeout_mult;
    auto opened = io::open_transport({.bind = {IpAddress::v4(127, 0, 0, 1), 0},
                                      .choice = io::TransportChoice::sockets,
                                      .tx_buffer_bytes = options.tx_buffer_bytes()});
    EXPECT_TRUE(opened) << opened.error();
    options.advertise = opened->transport->bound();
    auto hosted = hosted_options(hosting.hosted,
                                 {.own_name = options.name, .own_advertise = options.advertise});
    EXPECT_TRUE(hosted) << hosted.error();
    options.hosted = std::move(*hosted);
    options.capacity.hosted_max = hosting.hosted_max;
    std::vector<std::unique_ptr<io::Transport>> transports;
    transports.push_back(std::move(opened->transport));
    auto runner = EngineRunner::start(options, std::move(transports), {loop, log, members});
    EXPECT_TRUE(runner) << runner.error();
    engine = std::move(*runner);
    engine->hooks().on_event = [this](const Event& e, MemberStatus) {
      const auto* const member = e.as<events::Member>();
      if (member != nullptr && member->change == MemberEventKind::join) {
        joined.emplace_back(member->name);
      }
      on_event(e);
    };
  }

  // Runs the loop until `done()` returns true. Returns false if `time` passes first.
  template <class Done>
  bool run_until(Done done, Duration time = std::chrono::minutes(1)) {
    const Instant until = EventLoop::now() + time;
    while (!done()) {
      if (EventLoop::now() >= until) return false;
      loop.run_once(std::chrono::milliseconds(20));
    }
    return true;
  }
};

}  // namespace starling::agent
