#include "agent/join_manager.h"

#include <utility>

#include <fmt/format.h>

#include "agent/base/machine_name.h"
#include "agent/config/node_addresses.h"
#include "io/address.h"

namespace starling::agent {

JoinManager::JoinManager(const Parts& parts) : parts_(parts), rng_(parts.seed) {
  parts_.engine.join_commands().allow(parts_.config.start_join);
  parts_.engine.join_commands().allow(parts_.config.retry_join);
  start_rejoin();
  start_auto_rejoin();
}

std::expected<void, std::string> JoinManager::start_mdns() {
  if (parts_.config.discover.empty()) return {};
  const std::string& interface =
      parts_.config.mdns_interface.empty() ? parts_.config.interface : parts_.config.mdns_interface;
  auto started = Mdns::start(
      parts_.engine.loop(), parts_.log,
      [this](std::vector<std::string> addresses) {
        parts_.engine.member().joiner().join(
            std::move(addresses), parts_.config.replay_on_join,
            [this](std::size_t count, const std::string& error) {
              if (error.empty())
                return parts_.log.routine("mdns-join").info("agent.mdns: Joined {} hosts", count);
              parts_.log.refused("mdns-join-failed").err("agent.mdns: Failed to join: {}", error);
            });
      },
      {.instance = {.service = mdns_service(parts_.config.discover),
                    .instance = parts_.config.node_name,
                    .host = machine_name() + ".",
                    .address = unmapped(parts_.advertise.address),
                    .port = parts_.advertise.port,
                    .text = fmt::format("Serf '{}' cluster", parts_.config.discover)},
       .interface = interface,
       .ipv4 = !parts_.config.mdns_disable_ipv4,
       .ipv6 = !parts_.config.mdns_disable_ipv6,
       .seed = rng_.next()});
  if (!started) return std::unexpected(started.error());
  mdns_ = std::move(*started);
  return {};
}

void JoinManager::start_retry_join(std::function<void()> exhausted) {
  if (parts_.config.retry_join.empty()) return;
  retry_join_pending_ = true;
  parts_.engine.member().start_retry_join(
      {.targets = parts_.config.retry_join,
       .replay = parts_.config.replay_on_join,
       .interval = parts_.config.retry_interval,
       .tries_max = parts_.config.retry_max_attempts,
       .seed = rng_.next()},
      [this](std::size_t, const std::string&) { finish_attempt(retry_join_pending_); },
      std::move(exhausted));
}

void JoinManager::report_to(Health& health) {
  const Config& config = parts_.config;
  if (rejoins()) {
    health.expect_peers(PeerSource::snapshot);
  } else if (!config.start_join.empty() || !config.retry_join.empty()) {
    health.expect_peers(PeerSource::targets);
  } else if (!config.discover.empty()) {
    health.expect_peers(PeerSource::mdns);
  }
  JoinMonitor& monitor = parts_.engine.member().join_monitor();
  monitor.on_update([&health, &monitor] {
    health.set_join(EventLoop::now(), monitor.state(), monitor.refusal());
  });
}

void JoinManager::when_tried(std::function<void()> tried) {
  tried_ = std::move(tried);
  if (!retry_join_pending_ && !rejoin_pending_) tried_();
}

void JoinManager::finish_attempt(bool& open) {
  const bool ended = std::exchange(open, false);
  if (ended && tried_ && !retry_join_pending_ && !rejoin_pending_) tried_();
}

bool JoinManager::rejoins() const {
  const auto is_other = [this](const SnapshotNode& node) {
    return node.name != parts_.config.node_name;
  };
  return parts_.snapshot != nullptr &&
         std::ranges::any_of(parts_.snapshot->recovered().nodes, is_other);
}

void JoinManager::start_rejoin() {
  if (parts_.snapshot == nullptr) return;
  rejoin_ = std::make_unique<SnapshotRejoin>(parts_.engine, parts_.log);
  rejoin_pending_ = true;
  const bool has_targets = rejoin_->start(
      parts_.snapshot->recovered().nodes,
      {parts_.config.node_name, format_endpoint(parts_.advertise)}, [this](bool reached) {
        finish_attempt(rejoin_pending_);
        if (reached) parts_.snapshot->on_rejoined();
      });
  if (!has_targets) rejoin_pending_ = false;
}

void JoinManager::start_auto_rejoin() {
  if (parts_.config.disable_auto_rejoin) return;
  AutoRejoin::Options options;
  options.configured = parts_.config.retry_join;
  options.configured.insert(options.configured.end(), parts_.config.start_join.begin(),
                            parts_.config.start_join.end());
  if (parts_.snapshot != nullptr) {
    for (const SnapshotNode& node : parts_.snapshot->recovered().nodes) {
      const auto split = io::split_host_port(node.address);
      if (!split || node.name == parts_.config.node_name) continue;
      const auto address = io::parse_address(split->host);
      const auto port = io::parse_port(split->port);
      if (address && port) options.earlier.push_back({*address, *port});
    }
  }
  options.default_port = parts_.bind.port;
  options.is_own = [this](const Endpoint& endpoint) {
    return io::listens_at(parts_.bind, endpoint, io::interface_addresses());
  };
  options.replay = parts_.config.replay_on_join;
  options.pause_alone_max = parts_.config.retry_interval;
  options.remembered_for = parts_.config.reconnect_timeout;
  options.seed = rng_.next();
  parts_.engine.member().start_auto_rejoin(std::move(options), [this] {
    if (parts_.snapshot != nullptr) parts_.snapshot->on_rejoined();
  });
}

}  // namespace starling::agent
