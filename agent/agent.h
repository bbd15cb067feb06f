// The agent: connects all components and runs them, from configuration to exit status.
//
// See protocol/serf section 16. One Agent exists per process. Its thread is the control thread,
// which runs the event loop and owns everything except the shards. The shards are polled by
// EngineRunner's threads.
#pragma once

#include <expected>
#include <memory>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "agent/agent_backend.h"
#include "agent/api/rpc/server.h"
#include "agent/base/background_call.h"
#include "agent/base/dns/mdns.h"
#include "agent/base/event_loop.h"
#include "agent/base/file_watch.h"
#include "agent/base/log/async_output.h"
#include "agent/base/log/log.h"
#include "agent/base/log/printer.h"
#include "agent/base/log/syslog.h"
#include "agent/base/service_manager.h"
#include "agent/base/signals.h"
#include "agent/config/config.h"
#include "agent/config/node_addresses.h"
#include "agent/event_router.h"
#include "agent/host/backbone.h"
#include "agent/host/engine_runner.h"
#include "agent/host/engine_settings.h"
#include "agent/host/seed_lookup.h"
#include "agent/member_services.h"
#include "agent/servers.h"
#include "agent/status/health.h"
#include "agent/status/history.h"
#include "agent/status/metrics.h"
#include "agent/status/stats_poller.h"
#include "agent/status/transport_monitor.h"
#include "core/engine/memory_budget.h"
#include "io/address_watch.h"
#include "io/storage/file_storage.h"
#include "node/member/log/limiter.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class Agent {
 public:
  // `arguments` are parsed again on SIGHUP. `out` is the console; it is flushed after each line.
  Agent(LoadedConfig loaded, std::vector<std::string> arguments, std::ostream& out);
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  // Starts the agent, runs until it is stopped, and shuts down. Returns the exit status.
  int run();
  // Returns why run() has failed to start the agent, or "". The caller prints it.
  const std::string& start_error() const { return start_error_; }

 private:
  // Startup steps, in call order. A step that returns false has set start_error().
  bool start_syslog();
  bool read_files();
  void find_seeds();  // continues with the other steps, at once or from the event loop
  bool open_transports();
  std::expected<EngineOptions, std::string> settings(const Endpoint& advertise) const;
  bool start_node();
  bool start_engine();
  void start_components(const EngineOptions& options);
  bool start_mdns();
  bool start_rpc();
  bool start_servers();
  void print_banner();
  void start_joins();
  bool failed(const std::string& why);

  node::IsOwn own_addresses() const;
  void exit_for_new_address();
  void check_route_to_seeds();
  void log_suppressed();
  void on_signal(int signal);
  void leave_for_signal();
  struct Reload;
  enum class Reloads : bool { credentials, everything };
  void watch_credentials();
  void begin_reload(Reloads what = Reloads::everything);
  void finish_reload(std::expected<LoadedConfig, ConfigError>& loaded);
  void apply_credentials(const Reload& read);
  void apply_tags_file(const Reload& read);
  void apply_keys(const Reload& read);
  void apply_config(const Config& fresh);
  void stop_with(int status);
  void shut_down();

  Printer out_;
  std::unique_ptr<AsyncOutput> errors_;  // standard error, opened on first use
  std::vector<std::string> arguments_;
  Config config_;
  std::vector<std::string> warnings_;
  std::string start_error_;
  bool returns_as_founder_ = false;

  Signals signals_;
  EventLoop loop_;
  Log log_;
  LogLimiter log_limiter_;
  std::optional<Syslog> syslog_;
  Metrics metrics_;
  MembersMirror members_;
  MemberHistory history_;
  NamedFiles files_;  // the contents, at startup, of the files that the configuration names
  const std::vector<io::InterfaceAddress> first_interfaces_ = io::interface_addresses();
  NodeAddresses addresses_;
  Endpoint advertise_;
  unsigned shards_ = 1;
  bool cell_is_automatic_ = false;  // the assigned name replaces "auto" in `config_`
  std::string io_reason_;
  TransportMonitor transport_monitor_;
  MemoryBudget memory_;
  ServiceManager service_manager_{ServiceManager::settings_from_environment()};

  // Each component depends only on those above it.
  std::unique_ptr<io::FileStorage> storage_;
  std::unique_ptr<SeedLookup> seed_lookup_;
  node::Recovered earlier_;
  std::vector<std::unique_ptr<io::Transport>> transports_;  // until the engine starts
  std::unique_ptr<EngineRunner> engine_;
  std::unique_ptr<node::Node> node_;
  std::optional<Health> health_;
  std::optional<io::AddressWatch> address_watch_;
  std::unique_ptr<Cells> cells_;  // null in a flat cluster
  CallbackHandle assigned_cell_;
  std::unique_ptr<Mdns> mdns_;
  std::unique_ptr<MemberServices> member_services_;
  std::unique_ptr<AgentBackend> backend_;
  std::unique_ptr<EventRouter> router_;
  std::unique_ptr<StatsPoller> stats_poller_;
  std::unique_ptr<RpcServer> rpc_;
  std::unique_ptr<Servers> servers_;

  std::optional<FileWatch> credential_watch_;
  BackgroundCall reload_call_{loop_};
  unsigned reloads_ = 0;  // the running one, and at most one that follows it
  EventLoop::TimerId slow_reload_ = 0;

  bool joining_ = true;  // at the last check_route_to_seeds()
  bool leaving_for_signal_ = false;
  bool leave_refused_ = false;  // a signal requested a leave, but a client had already started one
  bool stopping_ = false;
  int status_ = 0;
};

}  // namespace starling::agent
