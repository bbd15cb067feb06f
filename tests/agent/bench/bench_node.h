// A participant and a coordinator on a real engine, connected as in the agent.
#pragma once

#include "agent/bench/coordinator.h"
#include "tests/agent/engine_fixture.h"

namespace starling::agent {

struct BenchNodeOptions {
  bool disabled = false;
  Duration lease = std::chrono::hours(1);
  Duration timeout = std::chrono::hours(1);
};

struct BenchNode : EngineFixture {
  DirectDispatcher dispatcher{engine->member().context()};  // separate, so that `filter` applies
  BenchParticipant participant;
  BenchCoordinator coordinator;
  // Sees each direct message first, may replace it, and returns false to drop it.
  std::function<bool(std::string& message)> filter = [](std::string&) { return true; };

  explicit BenchNode(const std::string& name, const BenchNodeOptions& options = {})
      : EngineFixture(name),
        participant({*engine, dispatcher, members, name, options.disabled, options.lease}),
        coordinator({loop, dispatcher, members, participant, options.timeout}) {
    on_event = [this](const Event& event) {
      if (const auto* user = event.as<events::User>()) participant.tally().take(event.at, *user);
      if (const auto* direct = event.as<events::DirectMessage>()) {
        events::DirectMessage message = *direct;
        std::string content(as_text(direct->content));
        if (!filter(content)) return;
        message.content = as_bytes(content);
        dispatcher.take(message);
      }
    };
  }
};

// Returns a load that starts now.
inline BenchLoad load_from_now(BenchLoad load) {
  load.start_ns = EventLoop::now().time_since_epoch().count();
  return load;
}

}  // namespace starling::agent
