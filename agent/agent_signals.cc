// Agent: signals, reloads and the shutdown.
#include <csignal>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/agent.h"
#include "agent/config/changes.h"
#include "member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr Duration graceful_leave_max = std::chrono::seconds(3);
// How long shutdown waits for the handlers of queued events to start, and ordered ones to exit.
constexpr Duration last_handlers_max = std::chrono::seconds(1);

}  // namespace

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
  ordered_broadcast_->stop();
  engine_->stop();
  router_->handlers().stop();
  log_.info("agent: shutdown complete");
  if (rpc_) rpc_->shut_down();
}

}  // namespace starling::agent
