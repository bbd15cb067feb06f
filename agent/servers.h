// What stands beside the RPC: HTTP, DNS and the checks of services.
//
// Owns these doors and what they need in common, so that the agent has one member and a few calls.
// A door is there only if it is configured. Owned by the agent, control thread only.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "agent/cluster/backend.h"
#include "agent/config/config.h"
#include "agent/discovery/discovery.h"
#include "agent/events/event.h"
#include "agent/health.h"
#include "agent/http/agent_pages.h"
#include "agent/http/event_stream.h"
#include "agent/http/member_pages.h"
#include "agent/http/metrics_page.h"
#include "agent/http/propagation.h"
#include "agent/http/routes.h"
#include "agent/http/server.h"
#include "agent/log/log.h"
#include "agent/loop/event_loop.h"
#include "agent/members/accusations.h"
#include "agent/members/history.h"
#include "agent/metrics/metrics.h"
#include "agent/metrics/stats_history.h"

namespace starling::agent {

class Servers {
 public:
  // All outlive the doors.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    const Health& health;
    Backend& backend;
    const MemberHistory& history;
    Metrics& metrics;
    AgentFacts facts;
  };
  // The error says which door cannot be opened, and why.
  static std::expected<std::unique_ptr<Servers>, std::string> open(const Parts& parts);
  Servers(const Servers&) = delete;
  Servers& operator=(const Servers&) = delete;

  // nullptr: not configured.
  const HttpServer* http() const { return http_.get(); }
  const DnsServer* dns() const { return discovery_->dns(); }
  // What can be asked; docs/reference/http-api.md has the same.
  const HttpRoutes& routes() const { return routes_; }
  // What the agent tells them, whoever listens: an event of the engine, after everybody else has
  // taken note of it; its numbers, once a second; an event as handlers are told it.
  void on_event(const Event& event) { accusations_.apply(event); }
  void on_stats(const starling::Stats& stats) { readings_.add(EventLoop::now(), stats); }
  void publish(const HandlerEvent& event) { events_.tell(event); }
  // SIGHUP: services and the token are read again, not the certificate. The error says which file
  // is wrong; what it held before stays then.
  std::expected<void, std::string> reload();

 private:
  explicit Servers(const Parts& parts);
  void add_routes();
  void add_health();
  void add_metrics();
  void add_page();
  std::expected<void, std::string> open_http();
  std::expected<std::string, std::string> http_token() const;

  const Parts parts_;
  StatsHistory readings_;
  Accusations accusations_;
  MemberChanges changes_;
  CallbackList<const HandlerEvent&> events_;
  CallbackHandle members_seat_;
  MemberPages member_pages_;
  AgentPages agent_pages_;
  EventStreams streams_;
  Propagation propagation_;
  std::unique_ptr<Discovery> discovery_;  // there from open() on
  HttpRoutes routes_;
  std::unique_ptr<HttpServer> http_;  // reads the routes
};

}  // namespace starling::agent
