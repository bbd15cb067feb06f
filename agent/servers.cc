#include "agent/servers.h"

#include <utility>

#include "agent/api/http/actions.h"
#include "agent/api/http/kv_routes.h"
#include "agent/api/http/member_map.h"
#include "agent/api/http/order_metrics.h"
#include "agent/api/http/order_routes.h"
#include "agent/api/http/topics.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/version.h"
#include "agent/discovery/remote/member_lookup.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view metrics_type = "text/plain; version=0.0.4; charset=utf-8";

// Returns 200 with `ok_text`, or 503 with the error.
HttpResponse health_response(std::string_view reason, std::string_view ok_text) {
  return {.status = reason.empty() ? 200U : 503U,
          .body = std::string(reason.empty() ? ok_text : reason) + "\n",
          .type = plain_type};
}

void collect_connections(MetricSink& sink, const ClosedConnections& rpc,
                         const ClosedConnections& http) {
  sink.add("starling_rpc_connections_evicted_total", rpc.evicted,
           "RPC connections closed to admit a new one at the connection limit.");
  sink.add("starling_rpc_connections_refused_total", rpc.refused,
           "RPC connections refused because authenticated clients filled the limit.");
  sink.add("starling_rpc_connections_revoked_total", rpc.revoked,
           "RPC connections closed because their token was replaced.");
  sink.add("starling_http_connections_evicted_total", http.evicted,
           "HTTP connections closed to admit a new one at the connection limit.");
  sink.add("starling_http_connections_refused_total", http.refused,
           "HTTP connections refused because authenticated clients filled the limit.");
  sink.add("starling_http_connections_revoked_total", http.revoked,
           "HTTP connections closed because their token was replaced.");
}

}  // namespace

Servers::Servers(const Parts& parts)
    : parts_(parts),
      members_callback_(parts.backend.members().changes().add([this](const auto& change) {
        if (change.event.change) changes_.count(*change.event.change);
      })),
      member_pages_(parts.backend),
      agent_pages_({.config = parts_.config,
                    .facts = parts_.facts,
                    .backend = parts_.backend,
                    .history = parts_.history,
                    .accusations = accusations_,
                    .readings = stats_history_}),
      streams_(parts.loop, parts.backend.backlogs()) {}

std::expected<std::unique_ptr<Servers>, std::string> Servers::open(const Parts& parts) {
  std::unique_ptr<Servers> servers(new Servers(parts));
  auto discovery =
      Discovery::open({.config = parts.config,
                       .loop = parts.loop,
                       .backend = parts.backend,
                       .advertise = parts.advertise,
                       .table = [&node = parts.node] { return node.table(); },
                       .retains_remote =
                           [directories = parts.directories](std::uint32_t row) {
                             return directories != nullptr && directories->view().retains(row);
                           }});
  if (!discovery) return std::unexpected(discovery.error());
  servers->discovery_ = std::move(*discovery);
  servers->add_routes();
  if (parts.directories != nullptr) servers->add_lookups(*parts.directories);
  if (const auto opened = servers->open_http(); !opened) return std::unexpected(opened.error());
  return servers;
}

void Servers::on_stats(const starling::Stats& stats) {
  node::LimitInputs inputs;
  inputs.kv_tombstones_evicted = parts_.kv.replica().map().tombstones_evicted();
  inputs.kv_writes_refused = parts_.kv.replica().counters().writes_refused;
  inputs.metric_names_dropped = parts_.metrics.dropped();
  inputs.storage_errors = parts_.node.storage_errors();
  const Instant now = EventLoop::now();
  for (const std::string& warning :
       limits_.check(now, stats, inputs, parts_.log.limit_counts(), parts_.node.reached_limit()))
    parts_.log.warn("{}", warning);
  stats_history_.add(now, stats);
  discovery_->on_stats(stats);
  std::vector<incidents::Incident> own = limits_.reached(now, parts_.node.reached_limit());
  if (parts_.directories == nullptr || parts_.config.view == "all") discovery_->add_incidents(own);
  parts_.node.incident_list.set(incidents::Source::host, std::move(own));
}

// Registers all HTTP routes, in the order in which GET /v1/ lists them.
void Servers::add_routes() {
  add_web_page(routes_, streams_,
               {.loop = parts_.loop,
                .members = parts_.backend.members(),
                .suspected = suspected_in(parts_.history)});
  add_health();
  routes_.serve("GET /metrics", std::bind_front(&Servers::serve_metrics, this));
  member_pages_.add_to(routes_);
  discovery_->add_to(routes_);
  agent_pages_.add_to(routes_);
  add_topics(streams_, {.members = parts_.backend.members(),
                        .readings = stats_history_,
                        .accusations = accusations_,
                        .events = events_,
                        .pages = agent_pages_});
  routes_.serve("GET /v1/stream", [this](const HttpRequest& request, const HttpDone& done) {
    streams_.open(request, done);
  });
  add_actions(routes_, parts_.backend, parts_.loop);
  add_order_routes(routes_, parts_.backend, parts_.loop);
  add_kv_routes(routes_, streams_, parts_.kv);
  routes_.add_index();
}

void Servers::add_lookups(Directories& directories) {
  confirmed_failures_ = directories.view().confirmed_failures.add(
      std::bind_front(&Discovery::confirm_failure, discovery_.get()));
  http_forwarder_.emplace(directories, parts_.backend.cell_members(), routes_);
  if (parts_.config.view != "all") {
    dns_forwarder_.emplace(directories, parts_.config);
    return discovery_->forward_dns(
        [this](Bytes question, const DnsAnswers::Requester& requester, DnsServer::Done done) {
          dns_forwarder_->answer(discovery_->dns_answers(), question, requester, std::move(done));
        });
  }
  Context& context = directories.channels().context();
  fleet::View& view = directories.view();
  for (fleet::CallServer::Options options :
       {yield_if_cut_off(view, member_lookups(context, parts_.backend)),
        yield_if_cut_off(view, http_lookups(context, routes_)),
        dns_lookups(context, discovery_->dns_answers(), parts_.backend.members(), view)}) {
    options.available = [this] { return discovery_->view().incomplete.empty(); };
    lookup_servers_.emplace_back(directories.channels(), std::move(options));
  }
}

// Uses the latest reading of the engine, so only a scrape before the first one involves the shards.
void Servers::serve_metrics(const HttpRequest& request, const HttpDone& done) const {
  if (request.argument("names") == "serf")
    return done({.body = serf_metrics_page(parts_.metrics), .type = metrics_type});
  if (const auto& last = stats_history_.last()) return done(metrics(last->stats));
  parts_.node.member().commands().request_stats([this, done](const starling::Stats* stats) {
    done(stats != nullptr ? metrics(*stats) : http_error(503, "the engine is busy; retry"));
  });
}

HttpResponse Servers::metrics(const starling::Stats& stats) const {
  MetricSink sink;
  sink.family("starling_info",
              "Version and configuration of this agent, as labels. The value is always 1.")
      .sample({{"version", program_version},
               {"io", parts_.facts.io},
               {"shards", std::to_string(parts_.facts.shards)},
               {"encrypted", fmt::format("{}", stats.encrypted)}},
              1);
  sink.add("starling_members_max", parts_.config.members_max,
           "Capacity of the member table, set by -members-max.");
  sink.add("starling_memory_reserved_bytes", parts_.facts.memory_reserved,
           "Virtual memory reserved by the engine. Untouched pages use no physical memory.");
  parts_.collect(sink, stats);
  collect_changes(sink, changes_);
  collect_incidents(sink, parts_.node.incident_list.report().open);
  collect_connections(sink, parts_.rpc_closed(), http_ ? http_->closed() : ClosedConnections());
  collect_ordering(sink, parts_.backend.ordering().status(EventLoop::now()),
                   parts_.handler_stats().lags);
  sink.family("starling_limit_reached_total", "Items dropped, evicted or refused at each limit.");
  for (const auto& [name, total] : limits_.totals()) sink.sample({{"limit", name}}, total);
  collect_process(sink);
  return {.body = sink.page(), .type = metrics_type};
}

std::string Servers::readiness_error() const {
  return parts_.health.readiness_error(EventLoop::now());
}

void Servers::collect(MetricSink& sink) const {
  if (http_) sink.detail("http_clients", http_->clients());
  if (const std::string error = readiness_error(); !error.empty()) sink.detail("not_ready", error);
  if (const std::string fault = parts_.node.storage_fault(); !fault.empty())
    sink.detail("storage_error", fault);
  discovery_->collect(sink);
}

void Servers::add_health() {
  routes_.serve("GET /healthz", [this](const HttpRequest&, const HttpDone& done) {
    // A restart does not repair a journal, so its error does not change the status.
    const std::string journal = parts_.node.service_fault();
    done(health_response(parts_.health.liveness_error(EventLoop::now()),
                         journal.empty() ? "ok" : "ok\n" + journal));
  });
  routes_.serve("GET /readyz", [this](const HttpRequest&, const HttpDone& done) {
    done(health_response(readiness_error(), "ready"));
  });
}

std::expected<void, std::string> Servers::open_http() {
  const Config& config = parts_.config;
  if (config.http_addr.empty()) return {};
  auto tokens = read_http_tokens(parts_.config);
  if (!tokens) return std::unexpected(tokens.error());
  const bool has_token = tokens->highest() != Privilege::none;
  tokens_ = std::move(*tokens);
  const auto certificate = read_certificate(config);
  if (!certificate) return std::unexpected(certificate.error());
  certificate_ = *certificate;
  auto server = listen_http(config.http_addr, certificate_);
  if (!server) return std::unexpected("Error starting HTTP listener: " + server.error());
  http_ = std::move(*server);
  parts_.metrics.keep_totals();
  if (has_token && certificate_.key.empty() && !is_loopback(http_->bound().address)) {
    parts_.log.warn("agent.http: HTTP on {} has no TLS: the auth token is sent in clear text",
                    config.http_addr);
  }
  return {};
}

std::expected<Servers::Certificate, std::string> Servers::read_certificate(const Config& config) {
  if (config.http_tls_cert.empty() != config.http_tls_key.empty())
    return std::unexpected("http_tls_cert and http_tls_key must be set together");
  if (config.http_tls_cert.empty()) return {};
  const auto chain = io::read_text_file(config.http_tls_cert),
             key = io::read_text_file(config.http_tls_key);
  if (!chain) return std::unexpected("http_tls_cert: " + chain.error());
  if (!key) return std::unexpected("http_tls_key: " + key.error());
  if (key->empty()) return std::unexpected("http_tls_key: the file is empty");
  return Certificate{*chain, *key};
}

std::expected<std::unique_ptr<HttpServer>, std::string> Servers::listen_http(
    const std::string& address, const Certificate& certificate) {
  const Config& config = parts_.config;
  HttpServer::Options options{.clients_max = static_cast<std::size_t>(config.http_clients_max)};
  options.tls_certificate = certificate.chain;
  options.tls_key = certificate.key;
  return HttpServer::listen(
      address, parts_.loop, parts_.log, routes_,
      HttpAccess({.tokens = tokens_, .read_only = config.read_only, .hosts = config.http_hosts}),
      options);
}

std::expected<void, std::string> Servers::set_certificate(const Certificate& certificate) {
  if (!http_ || certificate == certificate_) return {};
  // libmicrohttpd validates a certificate only when a server starts.
  const Endpoint bound = http_->bound();
  if (const auto trial = listen_http(format_endpoint({bound.address, 0}), certificate); !trial)
    return std::unexpected(trial.error());
  http_.reset();
  auto server = listen_http(format_endpoint(bound), certificate);
  if (!server) return std::unexpected(server.error() + "; restart the agent to serve HTTP again");
  http_ = std::move(*server);
  certificate_ = certificate;
  parts_.log.info("agent.http: Certificate reloaded");
  return {};
}

void Servers::reload() {
  if (const auto applied = discovery_->reload_dns(); !applied)
    parts_.log.err("agent: Failed to reload dns_addr: {}", applied.error());
}

void Servers::set_tokens(AccessTokens tokens) {
  tokens_ = std::move(tokens);
  if (http_) http_->set_tokens(tokens_);
}

}  // namespace starling::agent
