#include "agent/agent.h"

#include <csignal>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/api/access/tokens.h"
#include "agent/base/container_limits.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/machine_name.h"
#include "agent/base/random_seed.h"
#include "agent/config/changes.h"
#include "agent/config/setup.h"
#include "agent/config/shard_choice.h"
#include "io/bind.h"
#include "io/open.h"
#include "io/storage/text_file.h"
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
// The events that shutdown still takes from the engine, among which are the agent's own last ones.
constexpr std::size_t last_events_max = 65'536;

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
  auto addresses = node_addresses(config_, first_interfaces_);
  if (!addresses) {
    start_error_ = addresses.error();
    return 1;
  }
  addresses_ = std::move(*addresses);
  if (!addresses_.note.empty()) out_.info(addresses_.note);

  loop_.watch(signals_.descriptor(), POLLIN, [this](short) {
    while (const auto signal = signals_.take()) on_signal(*signal);
  });
  if (!start_syslog()) return 1;
  out_.info("Starting starling agent...");
  watch_credentials();
  read_files() ? find_seeds() : stop_with(1);
  loop_.run();
  shut_down();
  return status_;
}

bool Agent::failed(const std::string& why) {
  start_error_ = "Failed to start the starling agent: " + why;
  return false;
}

bool Agent::read_files() {
  auto lock = io::lock_data_directory(config_.data_dir);
  auto files = lock ? read_named_files(config_) : std::unexpected(lock.error());
  if (!files) {
    start_error_ = "Failed to setup the starling agent: " + files.error();
    return false;
  }
  files_ = std::move(*files);
  const io::StatePaths paths = state_paths(config_);
  returns_as_founder_ = config_.bootstrap && io::file_exists(paths.snapshot);
  const auto notice = save_setup(config_, paths.keyring, files_.keyring);
  if (!notice) return failed(notice.error());
  if (!notice->empty()) out_.info(*notice);
  if (const auto key = decode_key(config_.encrypt_key);
      key && !files_.keyring.empty() && !files_.keyring.contains(*key))
    out_.warn("Warning: ignoring -encrypt, because the keys were rotated; they are in " +
              paths.keyring);
  storage_ = std::make_unique<io::FileStorage>(
      paths, [this] { loop_.post([this] { storage_->complete(); }); }, std::move(*lock));
  return true;
}

void Agent::find_seeds() {
  const auto start = [this] {
    if (!stopping_ && !start_node()) stop_with(1);
  };
  const std::vector<std::string> targets = SeedLookup::targets_of(config_);
  if (!addresses_.follows_seeds || !addresses_.seeds.empty() || targets.empty()) return start();
  seed_lookup_ = std::make_unique<SeedLookup>(loop_, log_, targets,
                                              [this, start](std::vector<IpAddress> seeds) {
                                                addresses_.seeds = std::move(seeds);
                                                seed_lookup_.reset();
                                                start();
                                              });
}

bool Agent::start_node() {
  if (!open_transports() || !start_engine() || !start_mdns()) return false;
  out_.info("Starting starling agent RPC...");
  if (!start_rpc() || !start_servers()) return false;
  print_banner();
  start_joins();
  return true;
}

bool Agent::start_syslog() {
  if (!config_.enable_syslog) return true;
  auto opened = Syslog::open(config_.syslog_facility);
  if (!opened) {
    start_error_ = "Syslog setup failed: " + opened.error();
    return false;
  }
  syslog_ = std::move(*opened);
  log_.listen([this](const LogLine& line) {
    if (line.level >= log_.threshold() && !syslog_->write(line)) log_.count_limit("syslog_socket");
  });
  return true;
}

std::expected<EngineOptions, std::string> Agent::settings(const Endpoint& advertise) const {
  return engine_options(
      {.config = config_,
       .files = files_,
       .earlier = storage_->path(node::StateFile::snapshot).empty() ? nullptr : &earlier_,
       .advertise = advertise,
       .bind_port = addresses_.bind.port,
       .cores = usable_cores()});
}

bool Agent::open_transports() {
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
  if (!advertise) return failed(advertise.error() + ", or try -dev");
  if (!advertise->warning.empty()) out_.warn(advertise->warning);
  advertise_ = advertise->endpoint;
  for (io::Opened& each : *opened) transports_.push_back(std::move(each.transport));
  auto earlier = storage_->open_snapshot(config_, clock_incarnation(), random_seed());
  if (!earlier) return failed(earlier.error());
  earlier_ = std::move(*earlier);
  if (!config_.join_token.empty() && !config_.bootstrap && config_.start_join.empty() &&
      earlier_.alive <= 1 && config_.retry_join == std::vector{format_endpoint(advertise_)})
    return failed(
        "the only seed of the join token is this host's own address; give each host a unique "
        "-advertise, or add -bootstrap if this host replaces that seed");
  return true;
}

bool Agent::start_engine() {
  const Backbone backbone({.config = config_, .loop = loop_, .log = log_, .bind = addresses_.bind});
  cell_is_automatic_ = config_.cell == fleet::unassigned_cell;
  if (cell_is_automatic_) config_.cell = node::cell_without_seeds(config_, earlier_);
  if (!config_.cell.empty()) {
    if (const auto free = backbone.check_port(); !free) return failed(free.error());
    files_.tags[fleet::cell_tag] = config_.cell;
  }
  const auto options = settings(advertise_);
  if (!options) return failed(options.error());
  memory_ = budget_of(*options);
  shards_ = static_cast<unsigned>(options->shards);

  log_.info("agent: starling agent starting");
  const Duration spin = *wait_mode_from(config_.wait, *io::transport_choice_from(config_.io));
  auto engine =
      EngineRunner::start(*options, std::move(transports_),
                          {.loop = loop_,
                           .log = log_,
                           .members = members_,
                           .member = {.resolve_name_conflicts = !config_.disable_name_resolution,
                                      .key_queries = *config_.key_queries},
                           .threads = {.pin = config_.pin_shards, .run = {.spin = spin}}});
  if (!engine) return failed(engine.error());
  engine_ = std::move(*engine);
  engine_->hooks().start_engine = std::bind_front(&Backbone::start, backbone);
  if (const std::string error = engine_->pin_error(); !error.empty()) {
    log_.warn("agent: Failed to pin shards to cores: {}", error);
  }
  if (files_.policy) engine_->member().set_policy(*member::Policy::parse(*files_.policy));
  start_components(*options);
  return true;
}

// Creates the components above the engine. No engine event is delivered until the loop runs.
void Agent::start_components(const EngineOptions& options) {
  engine_->hooks().on_event = [this](const Event& event, MemberStatus before) {
    router_->on_event(event, before, engine_->member().context().gate.signer());
    if (servers_) servers_->on_event(event);
  };
  engine_->hooks().on_query = [this](SeenQuery query) { router_->on_query(std::move(query)); };
  // The first host has no seed, but peers that have left may run again and dial it.
  const bool discovers = !config_.discover.empty() || (returns_as_founder_ && earlier_.alive <= 1);
  node_ =
      std::make_unique<node::Node>(node::Node::Parts{.member = engine_->member(),
                                                     .options = config_,
                                                     .advertise = advertise_,
                                                     .storage = storage_.get(),
                                                     .earlier = earlier_,
                                                     .cell = config_.cell_serf ? "" : config_.cell,
                                                     .discovers = discovers,
                                                     .seed = random_seed()});
  address_watch_.emplace(*node_, advertise_.address, [this] { exit_for_new_address(); });
  health_.emplace(*node_, EventLoop::now());
  if (!config_.cell.empty()) {
    cells_ = std::make_unique<Cells>(
        Cells::Parts{.config = config_,
                     .node = *node_,
                     .engine = options,
                     .automatic = cell_is_automatic_,
                     .is_own = own_addresses(),
                     .on_subscribed = [this](const events::Member& row, MemberStatus before) {
                       router_->on_remote_member(row, before);
                     }});
    assigned_cell_ =
        cells_->assigned().add([this](const std::string& cell) { config_.cell = cell; });
  }
  member_services_ = std::make_unique<MemberServices>(
      MemberServices::Parts{
          .config = config_,
          .engine = *engine_,
          .node = *node_,
          .log = log_,
          .on_ordered = [this](const HandlerEvent& event) { router_->on_ordered(event); },
          .on_change =
              [this](const KvChange& change) {
                if (rpc_) rpc_->publish(change);
              },
          .seed = random_seed()},
      options, std::exchange(files_.map, std::nullopt));
  const auto collect = [this](MetricSink& sink) {
    transport_monitor_.collect(sink);
    sink.detail("rpc_clients", rpc_ ? rpc_->clients() : 0);
    if (servers_) servers_->collect(sink);
    if (cells_) cells_->collect(sink);
    sink.add("starling_handler_events_dropped_total", router_->handler_stats().dropped,
             "Handler runs that were skipped because the handler's backlog was full, or because "
             "an ordered event's name was too long for the environment.");
  };
  backend_ = std::make_unique<AgentBackend>(
      AgentBackend::Parts{
          .config = config_,
          .log = log_,
          .metrics = metrics_,
          .members = members_,
          .history = history_,
          .engine = *engine_,
          .node = *node_,
          .member_services = *member_services_,
          .collect = collect,
          .on_end = [this](bool lost) { stop_with(lost || leave_refused_ ? 1 : 0); },
          .discovery = [this] { return servers_ ? &servers_->discovery() : nullptr; },
          .cells = cells_.get()},
      options, files_, scripts_of(config_.event_handlers));
  router_ = std::make_unique<EventRouter>(EventRouter::Parts{
      .config = config_,
      .loop = loop_,
      .log = log_,
      .metrics = metrics_,
      .members = backend_->members(),
      .history = history_,
      .query_manager = engine_->member().queries(),
      .member_services = *member_services_,
      .bench_tally = backend_->bench_tally(),
      .backlogs = backend_->backlogs(),
      .node = *node_,
      .tags = [this]() -> const Tags& { return backend_->tags(); },
      .has_moved = [this](std::string_view name) { return cells_ && cells_->reports(name); },
      .is_former_peer =
          [this](const events::Member& row) {
            return cells_ && cells_->fleet_node().topology.is_former_peer(row);
          }});
  router_->restore_handlers(std::exchange(files_.handlers, {}));
  stats_poller_ = std::make_unique<StatsPoller>(
      StatsPoller::Parts{.config = config_,
                         .loop = loop_,
                         .log = log_,
                         .metrics = metrics_,
                         .engine = *engine_,
                         .resolver = engine_->resolver(),
                         .snapshot = node_->snapshot(),
                         .on_stats = [this](const starling::Stats& stats) {
                           const Instant now = EventLoop::now();
                           health_->shards_responded(now);
                           transport_monitor_.check(now, log_);
                           service_manager_.alive(now, health_->readiness_error(now), stats,
                                                  health_->has_started(now));
                           if (servers_) servers_->on_stats(stats);
                           check_route_to_seeds();
                         }});
}

bool Agent::start_mdns() {
  if (config_.discover.empty()) return true;
  const std::string& interface =
      config_.mdns_interface.empty() ? config_.interface : config_.mdns_interface;
  auto started = Mdns::start(
      loop_, log_,
      [this](std::vector<std::string> addresses) {
        node_->join(std::move(addresses), config_.replay_on_join,
                    [this](std::size_t count, const std::string& error) {
                      if (error.empty())
                        return log_.routine("mdns-join").info("agent.mdns: Joined {} hosts", count);
                      log_.refused("mdns-join-failed").err("agent.mdns: Failed to join: {}", error);
                    });
      },
      {.instance = {.service = mdns_service(config_.discover),
                    .instance = config_.node_name,
                    .host = machine_name() + ".",
                    .address = unmapped(advertise_.address),
                    .port = advertise_.port,
                    .text = fmt::format("Serf '{}' cluster", config_.discover)},
       .interface = interface,
       .ipv4 = !config_.mdns_disable_ipv4,
       .ipv6 = !config_.mdns_disable_ipv6,
       .seed = random_seed()});
  if (!started) {
    start_error_ = "Error starting mDNS listener: " + started.error();
    return false;
  }
  mdns_ = std::move(*started);
  return true;
}

bool Agent::start_rpc() {
  auto server = RpcServer::listen(config_, loop_, *backend_);
  if (!server) {
    start_error_ = "Error starting RPC listener: " + server.error();
    if (has_unusual_rpc_socket(config_)) start_error_ += "; set -rpc-addr to another socket";
    return false;
  }
  rpc_ = std::move(*server);
  router_->listen(
      [this](const HandlerEvent& event, bool coalesce) { rpc_->publish(event, coalesce); },
      [this](const UserEventView& event) {
        rpc_->publish(event);
        return true;
      });
  return true;
}

bool Agent::start_servers() {
  auto servers =
      Servers::open({.config = config_,
                     .loop = loop_,
                     .log = log_,
                     .node = *node_,
                     .health = *health_,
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
                     .collect = std::bind_front(&AgentBackend::collect, backend_.get()),
                     .advertise = advertise_,
                     .directories = cells_ ? &cells_->directories() : nullptr});
  if (!servers) {
    start_error_ = servers.error();
    return false;
  }
  servers_ = std::move(*servers);
  router_->listen(
      [this](const HandlerEvent& event, bool) {
        if (servers_) servers_->publish(event);
      },
      [this](const UserEventView&) { return !servers_ || !servers_->streams_events(); });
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
  info("Snapshot", bool_text(node_->snapshot() != nullptr));
  if (!config_.data_dir.empty()) info("Data dir", quoted(config_.data_dir));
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

void Agent::start_joins() {
  engine_->join_commands().allow(config_.start_join);
  engine_->join_commands().allow(config_.retry_join);
  if (!config_.start_join.empty())
    out_.info(fmt::format("Joining cluster...(replay: {})", config_.replay_on_join));
  const auto started = [this](std::size_t reached, const Error& error) {
    if (stopping_) return;
    if (!error.empty()) {
      start_error_ = error.text;
      return stop_with(1);
    }
    if (!config_.start_join.empty())
      out_.detail(fmt::format("Join completed. Synced with {} initial agents", reached));
    out_.info("");
    out_.info("Log data will now stream in as it occurs:");
    out_.info("");
    log_.open_gate();
  };
  node_->start({.retries_max = config_.retry_max_attempts,
                .is_own = own_addresses(),
                .on_started = started,
                .on_exhausted = [this] { stop_with(1); }});
}

node::IsOwn Agent::own_addresses() const {
  return [this](const Endpoint& endpoint) {
    return endpoint == advertise_ ||
           io::listens_at(addresses_.bind, endpoint, io::interface_addresses());
  };
}

// A member cannot change its address while it runs. A restart helps only if it would choose one
// that the host has gained; an older one belongs to another network.
void Agent::exit_for_new_address() {
  if (stopping_ || node_->is_leaving() || addresses_.advertise) return;
  const std::vector<io::InterfaceAddress> present = io::interface_addresses();
  const auto next = advertised(addresses_, addresses_.bind, present);
  const auto is_successor = [&](const io::InterfaceAddress& entry) {
    if (std::ranges::count(first_interfaces_, entry.address, &io::InterfaceAddress::address) > 0)
      return false;
    if (entry.address == unmapped(advertise_.address)) return false;
    if (config_.interface.empty())
      return next && unmapped(next->endpoint.address) == entry.address &&
             !io::is_guest_bridge(entry.interface);
    return entry.interface == config_.interface && !io::is_link_local(entry.address);
  };
  if (std::ranges::none_of(present, is_successor)) return;
  log_.err("agent: Exiting, so that a restart advertises the new address of this host");
  if (addresses_.seeds.empty()) return stop_with(1);
  // A leave frees the name for the next run, which the seeds will then admit.
  loop_.after(graceful_leave_max, [this] { stop_with(1); });
  backend_->leave_cluster([this](const Error&) { stop_with(1); });
}

// The route can appear after the start, as with a VPN. The join then succeeds although peers cannot
// reach the advertised address, so the last check follows it.
void Agent::check_route_to_seeds() {
  if (!std::exchange(joining_, joining_ && node_->expects_peers()) || addresses_.seeds.empty())
    return;
  exit_for_new_address();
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
  if (leaving_for_signal_ || stopping_) return stop_with(1);
  if (signal == SIGHUP && !servers_) return out_.warn("Not reloading: the agent is starting");
  if (signal == SIGHUP) return begin_reload();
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
  loop_.after(graceful_leave_max + extra, [this] {
    if (!node_->has_left()) stop_with(1);
  });
  backend_->leave_cluster([this](const Error& error) {
    if (node_->status().phase == node::Phase::stopped) return stop_with(error.empty() ? 0 : 1);
    // A client had already started a leave. As in Serf, the exit then does not count as graceful.
    leave_refused_ = true;
    log_.err("agent: Error: {}", error.text);
  });
}

// What a reload reads from the disk, which may block.
struct Agent::Reload {
  Reload(const std::vector<std::string>& arguments, const Config& running, Reloads what)
      : rpc_tokens(read_rpc_tokens(running)),
        http_tokens(read_http_tokens(running)),
        certificate(Servers::read_certificate(running)),
        policy(read_policy_file(running)) {
    if (what == Reloads::everything) loaded = load_config(arguments, LoadFor::reload);
    if (!loaded && policy && *policy == "")
      policy = std::unexpected("the file is empty; send SIGHUP to apply it");
    if (loaded && io::file_exists(running.tags_file)) {
      tags = io::read_text_file(running.tags_file);
      read_only_tags = access(running.tags_file.c_str(), W_OK) != 0;
    }
    const std::string& path = running.keyring_file;
    if (path.empty() || (!loaded && *running.key_queries)) return;
    keyring = io::read_keyring_file(path);
    if (access(path.c_str(), W_OK) != 0) read_only_keyring = io::read_text_file(path).value_or("");
  }

  std::expected<AccessTokens, std::string> rpc_tokens, http_tokens;
  std::expected<Servers::Certificate, std::string> certificate;
  std::expected<std::optional<std::string>, std::string> policy;
  std::optional<std::expected<LoadedConfig, ConfigError>> loaded;
  std::optional<std::expected<Keyring, std::string>> keyring;
  std::expected<std::string, std::string> tags;  // the text of tags_file
  bool read_only_tags = false;
  std::string read_only_keyring;  // the file's text, if the agent cannot write it
  std::uint64_t keyring_version = 0, tags_version = 0;  // of the files when the reading began
};

// While key queries can change the keys, a restored keyring file may be outdated. Only SIGHUP then
// applies it.
void Agent::watch_credentials() {
  credential_watch_.emplace(
      loop_,
      std::vector{config_.rpc_auth_file, config_.rpc_read_auth_file, config_.http_auth_file,
                  config_.http_read_auth_file, config_.http_tls_cert, config_.http_tls_key,
                  config_.policy_file, *config_.key_queries ? "" : config_.keyring_file},
      [this] {
        if (!servers_ || stopping_ || reloads_ > 0) return false;
        begin_reload(Reloads::credentials);
        return true;
      });
}

void Agent::begin_reload(Reloads what) {
  reloads_ = std::min(reloads_ + 1, 2U);
  if (reloads_ > 1) return;
  out_.info(what == Reloads::everything ? "Reloading configuration..."
                                        : "Reloading changed credential files...");
  const auto started = reload_call_.start([this, what, arguments = arguments_, running = config_,
                                           version = node_->keyring_file.saved_version(),
                                           tags_version = node_->tags_file.saved_version()] {
    const auto read = std::make_shared<Reload>(arguments, running, what);
    read->keyring_version = version;
    read->tags_version = tags_version;
    return [this, read] {
      loop_.cancel(slow_reload_);
      if (stopping_) return;
      apply_tags_file(*read);
      if (read->loaded) finish_reload(*read->loaded);
      apply_credentials(*read);
      service_manager_.reloaded();
      if (std::exchange(reloads_, 0) > 1) begin_reload();
    };
  });
  if (!started) {
    reloads_ = 0;
    return out_.err("Failed to reload configs: " + started.error());
  }
  service_manager_.reloading(EventLoop::now());
  slow_reload_ = loop_.after(node::SavedFile::write_timeout, [this] {
    log_.warn("agent: The reload waits for the disk; the previous configuration stays in effect");
  });
}

void Agent::finish_reload(std::expected<LoadedConfig, ConfigError>& loaded) {
  for (const std::string& warning : loaded ? loaded->warnings : loaded.error().warnings)
    out_.warn(warning);
  if (!loaded) return out_.err("Failed to reload configs: " + loaded.error().text);
  if (loaded->config.node_name.empty()) loaded->config.node_name = config_.node_name;
  if (loaded->config.cell == fleet::unassigned_cell && cells_) loaded->config.cell = config_.cell;
  if (const auto error = backend_->validate_reload(loaded->config)) return out_.err(*error);
  apply_config(loaded->config);
  servers_->reload();
}

void Agent::apply_tags_file(const Reload& read) {
  const auto done = [this](const std::string& error) {
    if (!error.empty()) out_.err("Failed to reload the tags file: " + error);
  };
  if (!read.tags) return done(read.tags.error());
  if (read.tags->empty()) return;
  const node::SavedFile& file = node_->tags_file;
  if (!read.read_only_tags && (file.pending() || file.saved_version() != read.tags_version))
    return done("a client's change is replacing it; repeat the edit");
  backend_->apply_tags_file(*read.tags, done);
}

// An invalid configuration does not delay the revocation of a credential.
void Agent::apply_credentials(const Reload& read) {
  read.rpc_tokens ? rpc_->set_tokens(*read.rpc_tokens)
                  : out_.err("Failed to reload: " + read.rpc_tokens.error());
  apply_keys(read);
  if (servers_->http() == nullptr) return;
  read.http_tokens ? servers_->set_tokens(*read.http_tokens)
                   : out_.err("Failed to reload: " + read.http_tokens.error());
  const auto renewed = read.certificate ? servers_->set_certificate(*read.certificate)
                                        : std::unexpected(read.certificate.error());
  if (!renewed) out_.err("Failed to reload: " + renewed.error());
}

// Applies the policy, `key_queries` and the keyring, and logs the results. Ignores a bad file.
void Agent::apply_keys(const Reload& read) {
  if (!read.policy) {
    log_.err("agent: Policy reload failed, policy unchanged: {}", read.policy.error());
  } else if (*read.policy) {
    engine_->member().set_policy(*member::Policy::parse(**read.policy));
    log_.info("agent: Policy reloaded");
  }
  member::KeyManager& keys = engine_->member().keys();
  keys.allow_queries(*config_.key_queries);
  if (!read.keyring) return;
  const auto done = [this, &keys](const std::string& error) {
    if (!error.empty()) return log_.err("agent: Keyring reload failed, keys unchanged: {}", error);
    log_.info("agent: Keyring reloaded: keys={}", member::key_fingerprints(keys.keyring()));
  };
  if (!*read.keyring) return done(read.keyring->error());
  node::SavedFile& file = node_->keyring_file;
  if (file.pending() && !read.read_only_keyring.empty()) {
    file.save(read.read_only_keyring);  // replaces the change that can never be saved
  } else if (file.pending() || file.saved_version() != read.keyring_version) {
    return done("the last key change is not yet on disk");
  }
  keys.replace_local(**read.keyring, done);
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
  if (config_.key_queries != before.key_queries) watch_credentials();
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
  if (!node_) return loop_.stop();
  node_->stop(config_.broadcast_timeout, [this](const Error& error) {
    if (!error.empty()) {
      status_ = 1;
      log_.warn("agent: Shutting down before all peers have received this agent's events: {}",
                error.text);
    }
    loop_.stop();
  });
}

void Agent::shut_down() {
  if (!node_) return;
  router_->ordered_handlers().stop(last_handlers_max);
  engine_->member().drain(last_events_max);
  node_->end_delivery();
  router_->flush();
  if (node_->has_left() && status_ == 0) router_->start_queued_handlers(last_handlers_max);
  router_->save_handlers(last_handlers_max);
  servers_.reset();
  log_.info("agent: requesting serf shutdown");
  if (!node_->has_left()) log_.warn("serf: Shutdown without a Leave");
  // The last checkpoint passes the queued scripts only if their file is durable.
  std::string error =
      node_->handlers_file.pending() ? storage_->finish(node::SavedFile::write_timeout) : "";
  node_->close();
  if (const std::string last = storage_->finish(node::SavedFile::write_timeout); error.empty())
    error = last;
  if (!error.empty()) {
    log_.err("agent: Failed to save the state at shutdown: {}", error);
    status_ = 1;
  }
  engine_->stop();
  router_->handlers().stop();
  log_.info("agent: shutdown complete");
  if (rpc_) rpc_->shut_down();
}

}  // namespace starling::agent
