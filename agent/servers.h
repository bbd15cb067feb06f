// The agent's servers other than RPC: HTTP and DNS.
//
// Owns the servers and their shared state behind one small interface. A server exists only if it is
// configured. Owned by the agent; control thread only.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "agent/api/backend.h"
#include "agent/api/http/agent_pages.h"
#include "agent/api/http/event_stream.h"
#include "agent/api/http/member_pages.h"
#include "agent/api/http/metrics_page.h"
#include "agent/api/http/routes.h"
#include "agent/api/http/server.h"
#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "agent/base/metric_sink.h"
#include "agent/config/config.h"
#include "agent/discovery/discovery.h"
#include "agent/discovery/remote/dns_lookup.h"
#include "agent/discovery/remote/http_lookup.h"
#include "agent/handlers/event.h"
#include "agent/handlers/ordered_handlers.h"
#include "agent/host/kv_manager.h"
#include "agent/status/accusations.h"
#include "agent/status/health.h"
#include "agent/status/history.h"
#include "agent/status/metrics.h"
#include "agent/status/stats_history.h"
#include "node/limits/monitor.h"

namespace starling::agent {

class Servers {
 public:
  // All references must outlive the servers.
  struct Parts {
    const Config& config;
    EventLoop& loop;
    Log& log;
    node::Node& node;
    Health& health;
    Backend& backend;
    KvManager& kv;
    const MemberHistory& history;
    Metrics& metrics;
    AgentProperties facts;
    std::function<ClosedConnections()> rpc_closed = [] { return ClosedConnections(); };
    std::function<HandlerStats()> handler_stats = [] { return HandlerStats(); };  // for /metrics
    std::function<void(MetricSink&, const starling::Stats&)> collect = [](auto&, const auto&) {};
    Endpoint advertise = {};
    Directories* directories = nullptr;  // null in a flat cluster
  };
  // The error names the server that failed to start and the cause.
  static std::expected<std::unique_ptr<Servers>, std::string> open(const Parts& parts);
  Servers(const Servers&) = delete;
  Servers& operator=(const Servers&) = delete;

  // Each returns nullptr if the server is not configured.
  const HttpServer* http() const { return http_.get(); }
  const DnsServer* dns() const { return discovery_->dns(); }
  const HttpRoutes& routes() const { return routes_; }
  // on_event() receives each
  // engine event after the other components have processed it. on_stats() receives the statistics
  // once per second. publish() receives each event as it is delivered to handlers.
  void on_event(const Event& event) {
    accusations_.apply(event);
    discovery_->on_event(event);
  }
  void on_stats(const starling::Stats& stats);
  void publish(const HandlerEvent& event) { events_.notify(event); }
  // Returns false while publish() has no receiver.
  bool streams_events() const { return !events_.empty(); }
  void collect(MetricSink& sink) const;
  Discovery& discovery() { return *discovery_; }
  // On SIGHUP, these apply the DNS address and the HTTP tokens.
  void reload();
  void set_tokens(AccessTokens tokens);
  // PEM texts; both are empty without TLS.
  struct Certificate {
    std::string chain, key;
    bool operator==(const Certificate&) const = default;
  };
  // Blocks on the disk. Any thread.
  static std::expected<Certificate, std::string> read_certificate(const Config& config);
  // Restarts the HTTP server if the certificate differs. An invalid one changes nothing.
  std::expected<void, std::string> set_certificate(const Certificate& certificate);

 private:
  explicit Servers(const Parts& parts);
  std::string readiness_error() const;
  void add_routes();
  void add_lookups(Directories& directories);
  void add_health();
  void serve_metrics(const HttpRequest& request, const HttpDone& done) const;
  HttpResponse metrics(const starling::Stats& stats) const;
  std::expected<void, std::string> open_http();
  std::expected<std::unique_ptr<HttpServer>, std::string> listen_http(
      const std::string& address, const Certificate& certificate);

  const Parts parts_;
  node::LimitMonitor limits_;
  StatsHistory stats_history_;
  Accusations accusations_;
  MemberChanges changes_;
  CallbackList<const HandlerEvent&> events_;
  CallbackHandle members_callback_;
  MemberPages member_pages_;
  AgentPages agent_pages_;
  EventStreams streams_;
  std::unique_ptr<Discovery> discovery_;  // set by open()
  CallbackHandle confirmed_failures_;
  HttpRoutes routes_;
  std::list<fleet::CallServer> lookup_servers_;  // only on a directory
  std::optional<HttpForwarder> http_forwarder_;
  std::optional<DnsForwarder> dns_forwarder_;
  AccessTokens tokens_;
  Certificate certificate_;
  std::unique_ptr<HttpServer> http_;  // refers to routes_
};

}  // namespace starling::agent
