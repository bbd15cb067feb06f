#include "agent/agent.h"

#include <cerrno>
#include <csignal>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/base/container_limits.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/random_seed.h"
#include "agent/cell_assignment.h"
#include "agent/config/changes.h"
#include "agent/config/shard_choice.h"
#include "io/errno_text.h"
#include "io/open.h"
#include "io/thread/core_map.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Delay before the number of suppressed log lines is logged.
constexpr Duration summary_delay = std::chrono::seconds(1);

unsigned usable_cores() {
  return worth_of(io::CoreMap().count(), container_limits());
}

constexpr Duration graceful_leave_max = std::chrono::seconds(3);
// How long shutdown waits for the handlers of queued events to start, and ordered ones to exit.
constexpr Duration last_handlers_max = std::chrono::seconds(1);

}  // namespace

Agent::Agent(LoadedConfig loaded, std::vector<std::string> arguments, std::ostream& out)
    : out_(out, loaded.config.log_json),
      arguments_(std::move(arguments)),
      config_(std::move(loaded.config)),
      warnings_(std::move(loaded.warnings)),
      log_(log_level_from(config_.log_level).value_or(LogLevel::info), out_.sink()),
      log_limiter_([this] { loop_.after(summary_delay, [this] { log_suppressed(); }); }),
      members_(static_cast<std::uint32_t>(config_.members_max), random_seed()) {
  log_.limit_by(&log_limiter_);
  out_.attach(log_);
}

Agent::~Agent() = default;

int Agent::run() {
  for (const std::string& warning : warnings_) out_.warn(warning);
  const std::vector<io::InterfaceAddress> interfaces = io::interface_addresses();
  auto addresses = node_addresses(config_, interfaces);
  if (!addresses) {
    out_.err(addresses.error());
    return 1;
  }
  addresses_ = std::move(*addresses);
  if (!addresses_.note.empty()) out_.info(addresses_.note);

  loop_.watch(signals_.descriptor(), POLLIN, [this](short) {
    while (const auto signal = signals_.take()) on_signal(*signal);
  });
  if (!start_syslog()) return 1;
  out_.info("Starting starling agent...");
  auto files = read_named_files(config_);
  if (!files) {
    out_.err("Failed to setup the starling agent: " + files.error());
    return 1;
  }
  files_ = std::move(*files);
  if (!start_engine()) return 1;
  if (const auto mdns = join_manager_->start_mdns(); !mdns) {
    out_.err("Error starting mDNS listener: " + mdns.error());
    shut_down();
    return 1;
  }
  out_.info("Starting starling agent RPC...");
  if (!start_rpc()) {
    shut_down();
    return 1;
  }
  if (!start_servers()) {
    shut_down();
    return 1;
  }
  print_banner();
  if (!start_join()) {
    shut_down();
    return stopping_ ? status_ : 1;
  }
  out_.info("");
  out_.info("Log data will now stream in as it occurs:");
  out_.info("");
  log_.open_gate();
  join_manager_->start_retry_join([this] { stop_with(1); });
  join_manager_->when_tried([this] { health_.joins_tried(); });
  health_.started(EventLoop::now());
  loop_.run();
  shut_down();
  return status_;
}

bool Agent::start_syslog() {
  if (!config_.enable_syslog) return true;
  auto opened = Syslog::open(config_.syslog_facility);
  if (!opened) {
    out_.err("Syslog setup failed: " + opened.error());
    return false;
  }
  syslog_ = std::move(*opened);
  log_.listen([this](const LogLine& line) {
    if (line.level >= log_.threshold()) syslog_->write(line);
  });
  return true;
}

std::expected<EngineOptions, std::string> Agent::settings(const Endpoint& advertise) const {
  Entropy entropy;
  if (::getentropy(entropy.data(), entropy.size()) != 0) {
    return std::unexpected("getentropy failed: " + io::errno_text(errno));
  }
  return engine_options({.config = config_,
                         .files = files_,
                         .earlier = snapshot_ ? &snapshot_->recovered() : nullptr,
                         .advertise = advertise,
                         .bind_port = addresses_.bind.port,
                         .seed = random_seed(),
                         .entropy = entropy,
                         .cores = usable_cores(),
                         .clock_incarnation = clock_incarnation()});
}

bool Agent::start_engine() {
  const auto failed = [&](const std::string& why) {
    out_.err("Failed to start the starling agent: " + why);
    return false;
  };
  // Validate before opening sockets, so that a port in use does not hide an invalid option.
  const auto checked = settings(addresses_.bind);
  if (!checked) return failed(checked.error());
  const auto vlan = static_cast<std::uint16_t>(config_.dpdk_vlan);
  auto opened = io::open_shard_transport({.bind = addresses_.bind,
                                          .choice = *io::transport_choice_from(config_.io),
                                          .shards = checked->shards,
                                          .dpdk_arguments = config_.dpdk_args,
                                          .dpdk_device = config_.dpdk_device,
                                          .dpdk_vlan = vlan,
                                          .tx_buffer_bytes = checked->tx_buffer_bytes(),
                                          .streams_max = checked->capacity.streams_max});
  if (!opened) return failed(opened.error());
  for (const io::Opened& each : *opened) transport_monitor_.add(*each.transport);
  io_reason_ = opened->front().reason;
  if (checked->shards > 1) io_reason_ += fmt::format(", {} shards", checked->shards);
  addresses_.bind = opened->front().transport->bound();
  const auto advertise = advertised(addresses_, addresses_.bind, io::interface_addresses());
  if (!advertise) return failed(advertise.error());
  if (!advertise->warning.empty()) out_.warn(advertise->warning);
  if (const auto snapshot = open_snapshot(); !snapshot) return failed(snapshot.error());
  advertise_ = advertise->endpoint;
  if (const auto cell = choose_cell(); !cell) return failed(cell.error());
  const auto options = settings(advertise_);
  if (!options) return failed(options.error());
  memory_ = budget_of(*options);
  shards_ = static_cast<unsigned>(options->shards);

  log_.info("agent: starling agent starting");
  std::vector<std::unique_ptr<io::Transport>> transports;
  for (io::Opened& each : *opened) transports.push_back(std::move(each.transport));
  auto engine = EngineRunner::start(
      *options, std::move(transports),
      {.loop = loop_,
       .log = log_,
       .members = members_,
       .member = {.resolve_name_conflicts = !config_.disable_name_resolution,
                  .key_queries = *config_.key_queries},
       .threads = {.pin = config_.pin_shards, .run = {.spin = *wait_mode_from(config_.wait)}}});
  if (!engine) return failed(engine.error());
  engine_ = std::move(*engine);
  if (const std::string error = engine_->pin_error(); !error.empty()) {
    log_.warn("agent: Failed to pin shards to cores: {}", error);
  }
  if (files_.policy) engine_->member().set_policy(*member::Policy::parse(*files_.policy));
  start_components(*options);
  return true;
}

std::expected<void, std::string> Agent::choose_cell() {
  if (!config_.cell.empty()) {
    backbone_ = std::make_unique<Backbone>(
        Backbone::Parts{.config = config_,
                        .loop = loop_,
                        .log = log_,
                        .bind = addresses_.bind,
                        .cell_options = [this] { return settings(advertise_); }});
    if (const auto free = backbone_->check_port(); !free) return free;
    if (config_.cell == "auto") {
      const auto cell =
          assigned_cell({.config = config_,
                         .backbone = *backbone_,
                         .bind = addresses_.bind,
                         .advertise = advertise_,
                         .earlier = snapshot_ ? snapshot_->recovered().cell : "",
                         .stopping = stopping_,
                         .warn = [this](const std::string& line) { out_.warn(line); }});
      if (!cell) return std::unexpected(cell.error());
      config_.cell = *cell;
    }
    files_.tags[fleet::cell_tag] = config_.cell;
  }
  if (snapshot_) snapshot_->set_cell(config_.cell_serf ? "" : config_.cell);
  return {};
}

// Creates the components above the engine. No engine event is delivered until the loop runs.
void Agent::start_components(const EngineOptions& options) {
  engine_->hooks().on_event = [this](const Event& event, MemberStatus before) {
    router_->on_event(event, before, engine_->member().context().gate.signer());
    if (servers_) servers_->on_event(event);
  };
  engine_->hooks().on_query = [this](SeenQuery query) { router_->on_query(std::move(query)); };
  if (backbone_) {
    cells_ = std::make_unique<Cells>(
        Cells::Parts{.config = config_,
                     .log = log_,
                     .engine = *engine_,
                     .backbone = *backbone_,
                     .snapshot = snapshot_.get(),
                     .bind = addresses_.bind,
                     .advertise = advertise_,
                     .on_subscribed = [this](const events::Member& row, MemberStatus before) {
                       router_->on_remote_member(row, before);
                     }});
    health_.set_remote_view([this] { return cells_->view(); });
  }
  join_manager_ = std::make_unique<JoinManager>(JoinManager::Parts{.config = config_,
                                                                   .log = log_,
                                                                   .engine = *engine_,
                                                                   .snapshot = snapshot_.get(),
                                                                   .bind = addresses_.bind,
                                                                   .advertise = options.advertise,
                                                                   .seed = random_seed()});
  join_manager_->report_to(health_);
  member_services_ = std::make_unique<MemberServices>(
      MemberServices::Parts{
          .config = config_,
          .engine = *engine_,
          .log = log_,
          .on_ordered = [this](const HandlerEvent& event) { router_->on_ordered(event); },
          .on_change =
              [this](const KvChange& change) {
                if (rpc_) rpc_->publish(change);
              },
          .rejoins = join_manager_->rejoins(),
          .seed = random_seed()},
      options, std::exchange(files_.map, std::nullopt));
  const auto add_stats = [this](Tags& numbers) {
    transport_monitor_.add_stats(numbers);
    numbers["rpc_clients"] = std::to_string(rpc_ ? rpc_->clients() : 0);
    if (servers_) servers_->add_stats(numbers);
    if (cells_) cells_->add_stats(numbers);
    numbers["handler_events_dropped"] = std::to_string(router_->handler_stats().dropped);
  };
  const auto on_leave = [this] {
    health_.leaving();
    if (snapshot_) snapshot_->leave();
  };
  backend_ = std::make_unique<AgentBackend>(
      AgentBackend::Parts{
          .config = config_,
          .log = log_,
          .metrics = metrics_,
          .members = members_,
          .history = history_,
          .engine = *engine_,
          .member_services = *member_services_,
          .add_stats = add_stats,
          .on_leave = on_leave,
          .on_end = [this](bool lost) { stop_with(lost || leave_refused_ ? 1 : 0); },
          .discovery = [this] { return servers_ ? &servers_->discovery() : nullptr; },
          .cells = cells_.get()},
      options, files_, scripts_of(config_.event_handlers));
  router_ = std::make_unique<EventRouter>(
      EventRouter::Parts{.config = config_,
                         .loop = loop_,
                         .log = log_,
                         .metrics = metrics_,
                         .members = backend_->members(),
                         .history = history_,
                         .query_manager = engine_->member().queries(),
                         .member_services = *member_services_,
                         .bench_tally = backend_->bench_tally(),
                         .snapshot = snapshot_.get(),
                         .tags = [this]() -> const Tags& { return backend_->tags(); }});
  stats_poller_ = std::make_unique<StatsPoller>(
      StatsPoller::Parts{.config = config_,
                         .loop = loop_,
                         .log = log_,
                         .metrics = metrics_,
                         .engine = *engine_,
                         .resolver = engine_->resolver(),
                         .snapshot = snapshot_.get(),
                         .on_stats = [this](const starling::Stats& stats) {
                           const Instant now = EventLoop::now();
                           health_.shards_responded(now);
                           transport_monitor_.check(now, log_);
                           service_manager_.alive(now, health_.readiness_error(now), stats,
                                                  health_.startup_error(now).empty());
                           if (servers_) servers_->on_stats(stats);
                         }});
}

std::expected<void, std::string> Agent::open_snapshot() {
  if (config_.snapshot_path.empty() || config_.snapshot_path == "/dev/null") return {};
  Snapshot::Options options;
  options.path = config_.snapshot_path;
  options.incarnation_min = to_number(clock_incarnation());
  options.recovery.rejoin_after_leave = config_.rejoin_after_leave;
  options.recovery.names_max =
      std::max(std::size_t{1} << 16, 2 * static_cast<std::size_t>(config_.members_max));
  options.recovery.seed = random_seed();
  auto snapshot = Snapshot::open(loop_, log_, members_, options);
  if (!snapshot) return std::unexpected(snapshot.error());
  snapshot_ = std::move(*snapshot);
  return {};
}

bool Agent::start_rpc() {
  auto server = RpcServer::listen(config_, loop_, *backend_);
  if (!server) {
    out_.err("Error starting RPC listener: " + server.error());
    return false;
  }
  rpc_ = std::move(*server);
  router_->listen(
      [this](const HandlerEvent& event, bool coalesce) { rpc_->publish(event, coalesce); });
  return true;
}

bool Agent::start_servers() {
  health_.set_progress([this] {
    const kv::KvReplica& replica = member_services_->map().replica();
    return Health::Progress{.kv_ready = replica.ready(),
                            .kv_loading = replica.loading(),
                            .expects_fleet = cells_ && cells_->expects_fleet(),
                            .joined_fleet = cells_ && cells_->joined_fleet()};
  });
  auto servers =
      Servers::open({.config = config_,
                     .loop = loop_,
                     .log = log_,
                     .health = health_,
                     .backend = *backend_,
                     .kv = member_services_->map(),
                     .history = history_,
                     .metrics = metrics_,
                     .facts = {.bind = format_endpoint(addresses_.bind),
                               .advertise = format_endpoint(advertise_),
                               .io = std::string(engine_->transport().name()),
                               .shards = shards_,
                               .memory_reserved = memory_.reserved_bytes()},
                     .rpc_closed = [this] { return rpc_ ? rpc_->closed() : ClosedConnections(); },
                     .handler_stats = [this] { return router_->handler_stats(); },
                     .transport_stats = [this] { return transport_monitor_.total(); },
                     .cell_stats =
                         [this] {
                           Tags stats;
                           if (cells_) cells_->add_stats(stats);
                           return stats;
                         },
                     .advertise = advertise_,
                     .directories = cells_ ? &cells_->directories() : nullptr});
  if (!servers) {
    out_.err(servers.error());
    return false;
  }
  servers_ = std::move(*servers);
  router_->listen([this](const HandlerEvent& event, bool) {
    if (servers_) servers_->publish(event);
  });
  return true;
}

void Agent::print_banner() {
  const auto quoted = [](std::string_view text) { return fmt::format("'{}'", text); };
  const auto bool_text = [](bool value) { return value ? "true" : "false"; };
  const auto info = [this](std::string_view label, std::string_view value) {
    out_.detail(fmt::format("{:>27}: {}", label, value));
  };
  out_.info("starling agent running!");
  info("Node name", quoted(config_.node_name));
  info("Bind addr", quoted(format_endpoint(addresses_.bind)));
  if (addresses_.advertise) {
    out_.detail("Advertise addr: " + quoted(format_endpoint(*addresses_.advertise)));
  }
  const bool any_port = unix_path_of(config_.rpc_addr).empty() && config_.rpc_addr.ends_with(":0");
  info("RPC addr", quoted(any_port ? format_endpoint(rpc_->bound()) : config_.rpc_addr));
  if (servers_->dns()) info("DNS addr", quoted(format_endpoint(servers_->dns()->bound())));
  if (servers_->http()) info("HTTP addr", quoted(format_endpoint(servers_->http()->bound())));
  info("Encrypted", bool_text(!config_.encrypt_key.empty() || !files_.keyring.empty()));
  if (!config_.label.empty()) info("Label", quoted(config_.label));
  if (cells_) info("Cell", quoted(config_.cell));
  info("Snapshot", bool_text(snapshot_ != nullptr));
  info("Profile", config_.profile);
  info("Message Compression Enabled", bool_text(!config_.disable_compression));
  if (!config_.discover.empty()) info("mDNS cluster", config_.discover);
  info("Memory",
       fmt::format("{} members max, {} MB reserved for rows, {} B per member", config_.members_max,
                   memory_.row_bytes_reserved() / 1'000'000, memory_.member_bytes()));
  const std::size_t colon = io_reason_.find(": ");
  info("IO",
       fmt::format(
           "'{}'{}", io_reason_.substr(0, colon),
           colon == std::string::npos ? "" : fmt::format(" ({})", io_reason_.substr(colon + 2))));
  if (backend_->hosted() > 0) info("Hosted members", std::to_string(backend_->hosted()));
}

bool Agent::start_join() {
  if (config_.start_join.empty()) return true;
  out_.info(fmt::format("Joining cluster...(replay: {})", config_.replay_on_join));
  // Shared, because the callback can run after this function has stopped waiting.
  struct Outcome {
    bool done = false;
    std::size_t reached = 0;
    std::string error;
  };
  const auto outcome = std::make_shared<Outcome>();
  engine_->member().joiner().join(config_.start_join, config_.replay_on_join,
                                  [outcome](std::size_t count, const std::string& error) {
                                    *outcome = {.done = true, .reached = count, .error = error};
                                  });
  while (!outcome->done && !stopping_) loop_.run_once(std::chrono::seconds(1));
  if (!outcome->done) return false;
  if (!outcome->error.empty()) {
    out_.err(outcome->error);
    return false;
  }
  out_.detail(fmt::format("Join completed. Synced with {} initial agents", outcome->reached));
  return true;
}

void Agent::log_suppressed() {
  log_limiter_.report_suppressed([this](std::string_view kind, std::uint64_t lines) {
    // A healthy gateway exceeds the limit of these debug lines.
    const bool usual = kind == to_text(TraceKind::probe) || kind == to_text(TraceKind::probe_acked);
    log_.write(usual ? LogLevel::debug : LogLevel::warn,
               fmt::format("agent: Suppressed {} log lines: kind={}", lines, kind));
  });
}

// Signals, reloads and the shutdown.

void Agent::on_signal(int signal) {
  if (signal == SIGUSR1) {
    // As in Serf, dump the metrics to standard error.
    if (!errors_) errors_ = std::make_unique<AsyncOutput>(STDERR_FILENO, AsyncOutput::Options{});
    std::ostream errors(errors_.get());
    Printer(errors, config_.log_json).verbatim(LogLevel::info, metrics_.dump());
    if (backend_) {
      backend_->stats([this](const Stats& stats) {
        for (const auto& [key, value] : stats.at("starling")) {
          log_.info("agent: counter {} = {}", key, value);
        }
      });
    }
    return;
  }
  out_.info(fmt::format("Caught signal: {}", signal_text(signal)));
  if (leaving_for_signal_) return stop_with(1);
  if (signal == SIGHUP && !backend_) return out_.warn("Not reloading: the agent is starting");
  if (signal == SIGHUP) return service_manager_.reload(EventLoop::now(), [this] { reload(); });
  const bool gracefully =
      signal == SIGINT ? !config_.skip_leave_on_interrupt : config_.leave_on_terminate;
  if (!gracefully || !backend_) return stop_with(1);
  leave_for_signal();
}

void Agent::leave_for_signal() {
  out_.info("Gracefully shutting down agent...");
  leaving_for_signal_ = true;
  const std::size_t hosted = backend_->hosted();
  const Duration extra = hosted > 0 ? 2 * broadcast_timeout(config_, hosted) : Duration::zero();
  loop_.after(graceful_leave_max + extra, [this] { stop_with(1); });
  backend_->leave_cluster([this](const std::string& error) {
    if (error.empty()) return stop_with(0);
    // A client had already started a leave. As in Serf, the exit then does not count as graceful.
    leave_refused_ = true;
    log_.err("agent: Error: {}", error);
  });
}

void Agent::reload() {
  out_.info("Reloading configuration...");
  auto loaded = load_config(arguments_, LoadFor::reload);
  if (!loaded) {
    for (const std::string& warning : loaded.error().warnings) out_.warn(warning);
    out_.err("Failed to reload configs: " + loaded.error().text);
    return;
  }
  for (const std::string& warning : loaded->warnings) out_.warn(warning);
  if (loaded->config.node_name.empty()) loaded->config.node_name = config_.node_name;
  if (loaded->config.cell == "auto" && cells_) loaded->config.cell = config_.cell;
  if (const auto error = backend_->validate_reload(loaded->config)) return out_.err(*error);
  apply_config(loaded->config);
  if (const auto read = rpc_->reload(config_); !read) out_.err("Failed to reload: " + read.error());
  backend_->reload_keys();
  if (const auto read = servers_->reload(); !read) out_.err("Failed to reload: " + read.error());
}

void Agent::apply_config(const Config& fresh) {
  const std::vector<ConfigChange> changes = config_changes(config_, fresh);
  for (const ConfigChange& change : changes) {
    log_.info("agent: Configuration changed: {}", to_text(change));
  }
  if (changes.empty()) log_.info("agent: Configuration unchanged");
  const Config before = std::exchange(config_, reloaded(config_, fresh));
  if (const auto level = log_level_from(fresh.log_level)) {
    log_.set_threshold(*level);
  } else {
    out_.err("Invalid log level: " + to_upper(fresh.log_level) +
             ". Valid log levels are: [TRACE DEBUG INFO WARN ERR]");
    config_.log_level = before.log_level;
  }
  router_->set_handlers(config_.event_handlers);
  // Tags set by RPC clients, and stored in the tags file, are kept. Serf would discard them.
  backend_->reload_tags(own_tags(before), own_tags(config_), [this](const std::string& error) {
    if (!error.empty()) out_.err("Failed to update tags: " + error);
  });
}

void Agent::stop_with(int status) {
  if (stopping_) return;
  stopping_ = true;
  service_manager_.stopping();
  status_ = status;
  loop_.stop();
}

void Agent::shut_down() {
  if (!engine_) return;
  if (!engine_->finish_events(broadcast_timeout(config_, backend_->hosted())) ||
      (backbone_ && !backbone_->finish_events())) {
    log_.warn("agent: Shutting down before all peers have received this agent's events");
  }
  router_->ordered_handlers().stop(last_handlers_max);
  router_->flush();
  if (backend_->left() && status_ == 0) router_->start_queued_handlers(last_handlers_max);
  servers_.reset();
  log_.info("agent: requesting serf shutdown");
  if (!backend_->left()) log_.warn("serf: Shutdown without a Leave");
  if (snapshot_) snapshot_->stop();
  member_services_->stop();
  engine_->stop();
  router_->handlers().stop();
  log_.info("agent: shutdown complete");
  if (rpc_) rpc_->shut_down();
}

}  // namespace starling::agent
