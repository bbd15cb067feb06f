// The backend of the RPC and HTTP tests: a started node with the name "a" and no peers.
#pragma once

#include "tests/agent/service_fixture.h"

namespace starling::agent {

// The members that the backend lists. A test fills it, because no engine could join a million.
struct ListedMembers {
  MembersMirror mirror;
};

struct StartedBackend : ListedMembers, BackendFixture {
  using Names = std::vector<std::string>;

  explicit StartedBackend(const EngineFixtureOptions& options = {})
      : BackendFixture(
            "a", [](Config& changed) { changed.consumer_memory = 32 << 20; }, options, &mirror) {
    on_event = [this](const Event& event) {
      history.apply(event);
      if (const auto* user = event.as<events::User>()) delivered.emplace_back(user->name);
    };
    engine->hooks().on_query = [this](const SeenQuery& query) {
      received_queries.push_back(query.number);
    };
    node.start();
  }

  std::string gossip_address() const { return format_endpoint(engine->transport().bound()); }
  bool events_pending() const { return !engine->commands().user_events().drained(); }
  std::size_t open_queries() const { return engine->member().queries().open(); }
  // Waits for `count` user events in all, and returns their names.
  const Names& await_events(std::size_t count) {
    run_until([&] { return delivered.size() >= count; });
    return delivered;
  }
  // Waits for the next incoming query, and returns its number.
  std::uint64_t await_query() {
    run_until([&] { return !received_queries.empty(); });
    return std::exchange(received_queries, {}).at(0);
  }

  Names delivered;
  std::vector<std::uint64_t> received_queries;
};

}  // namespace starling::agent
