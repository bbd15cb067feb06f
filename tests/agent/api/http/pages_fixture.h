// Test fixture: the agent's HTTP routes and stream topics, without a socket.
#pragma once

#include "agent/api/http/agent_pages.h"
#include "agent/api/http/topics.h"
#include "tests/agent/api/http/read_body.h"
#include "tests/agent/api/server_fixture.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {

struct PagesFixture : StartedBackend {
  AgentProperties facts{.bind = "127.0.0.1:7946", .advertise = "10.0.0.1:7946", .io = "sockets"};
  Accusations accusations;
  StatsHistory readings;
  CallbackList<const HandlerEvent&> events;
  AgentPages pages{{.config = config,
                    .facts = facts,
                    .backend = service,
                    .history = history,
                    .accusations = accusations,
                    .readings = readings}};
  EventStreams streams{loop, service.backlogs()};
  HttpRoutes routes;

  PagesFixture() {
    pages.add_to(routes);
    add_topics(streams, {.members = mirror,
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
  RecordedResponse get(std::string_view url) { return call_route(routes, url, {}, &loop); }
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
