// Test fixture: the agent's HTTP routes and stream topics, without a running agent.
#pragma once

#include "agent/api/http/agent_pages.h"
#include "agent/api/http/topics.h"
#include "tests/agent/api/http/read_body.h"
#include "tests/agent/small_backend.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {

struct PagesFixture {
  Config config;
  AgentProperties facts{.bind = "127.0.0.1:7946", .advertise = "10.0.0.1:7946", .io = "sockets"};
  FakeBackend backend;
  MemberHistory history;
  Accusations accusations;
  StatsHistory readings;
  CallbackList<const HandlerEvent&> events;
  AgentPages pages{{.config = config,
                    .facts = facts,
                    .backend = backend,
                    .history = history,
                    .accusations = accusations,
                    .readings = readings}};
  EventLoop loop;
  EventStreams streams{loop, backend.consumers};
  HttpRoutes routes;

  PagesFixture() {
    config.node_name = "known";
    pages.add_to(routes);
    add_topics(streams, {.members = backend.mirror,
                         .readings = readings,
                         .accusations = accusations,
                         .events = events,
                         .pages = pages});
    routes.add({.method = "GET",
                .path = "/v1/stream",
                .description = "",
                .handler = [this](const HttpRequest& request, const HttpDone& done) {
                  streams.open(request, done);
                }});
  }
  void suspect(std::string_view name, std::string_view by) {
    events::Trace trace;
    trace.kind = TraceKind::suspect_started;
    trace.name = name;
    trace.from = by;
    const Event event{.at = EventLoop::now(), .what = trace};
    history.apply(event);
    accusations.apply(event);
  }
};

}  // namespace starling::agent
