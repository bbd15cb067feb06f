// An AgentBackend on a real engine, connected as in the agent.
#pragma once

#include <optional>
#include <string>

#include "agent/agent_backend.h"
#include "tests/agent/node_fixture.h"

namespace starling::agent {

struct BackendFixture : NodeFixture {
  Metrics metrics;
  MemberHistory history;
  std::vector<HandlerEvent> ordered;  // ordered events, in delivery order
  MemberServices member_services;
  std::vector<std::string> queries;  // names of the queries received
  int ends = 0;
  AgentBackend service;

  // If `table` is set, the backend lists it instead of the engine's members.
  explicit BackendFixture(const std::string& name, const Change& change = {},
                          const EngineFixtureOptions& options = {}, MembersMirror* table = nullptr)
      : NodeFixture(name, change, options),
        member_services(
            {.config = config,
             .engine = *engine,
             .node = node,
             .log = log,
             .on_ordered = [this](const HandlerEvent& event) { ordered.push_back(event); },
             .on_change = [](const KvChange&) {},
             .seed = 5},
            options_of(*this), std::nullopt),
        service({.config = config,
                 .log = log,
                 .metrics = metrics,
                 .members = table != nullptr ? *table : members,
                 .history = history,
                 .engine = *engine,
                 .node = node,
                 .member_services = member_services,
                 .collect = [](MetricSink& sink) { sink.detail("more", 7); },
                 .on_end = [this](bool) { ++ends; }},
                options_of(*this),
                {.tags = {{"role", "web"}}, .keyring = {}, .hosted = options.hosted}, {}) {
    on_event = [this](const Event& event) { history.apply(event); };
    engine->hooks().on_query = [this](const SeenQuery& query) { queries.push_back(query.name); };
    EXPECT_TRUE(run_until([&] { return members.size() == 1 + options.hosted.size(); }));
  }

  // Runs the loop until the request completes. Returns its error.
  template <class Request>
  std::string answer(void (Backend::*ask)(const Request&, Backend::Done), const Request& request) {
    std::optional<std::string> result;
    (service.*ask)(request, [&](const std::string& error) { result = error; });
    EXPECT_TRUE(run_until([&] { return result.has_value(); }));
    return result.value_or("no response");
  }

 private:
  static EngineOptions options_of(const BackendFixture& f) {
    EngineOptions options;
    options.name = f.config.node_name;
    options.advertise = f.engine->transport().bound();
    return options;
  }
};

}  // namespace starling::agent
