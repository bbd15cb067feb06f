// Coordinates all the ways in which the agent joins or rejoins its cluster.
//
// These are configured joins (once or with retries), rejoin from the snapshot, mDNS discovery, and
// auto-rejoin after isolation. Each has its own class; this one starts and configures them. Owned
// by the agent; control thread only.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "agent/base/dns/mdns.h"
#include "agent/base/log/log.h"
#include "agent/config/config.h"
#include "agent/host/engine_runner.h"
#include "agent/host/snapshot/rejoin.h"
#include "agent/host/snapshot/snapshot.h"
#include "agent/status/health.h"
#include "core/base/rng.h"

namespace starling::agent {

class JoinManager {
 public:
  // All references must outlive the manager.
  struct Parts {
    const Config& config;
    Log& log;
    EngineRunner& engine;
    Snapshot* snapshot;  // nullptr if not configured
    Endpoint bind;
    Endpoint advertise;
    std::uint64_t seed = 0;
  };
  // Starts rejoining the members recorded in the snapshot, if any.
  explicit JoinManager(const Parts& parts);
  JoinManager(const JoinManager&) = delete;
  JoinManager& operator=(const JoinManager&) = delete;

  // Whether the snapshot names other members to rejoin.
  bool rejoins() const;
  // Keeps `health`, which must outlive the engine, informed of the state of the join.
  void report_to(Health& health);
  // Starts mDNS discovery if it is configured. Returns an error if multicast is unavailable.
  std::expected<void, std::string> start_mdns();
  // `exhausted` is called when the last attempt has failed.
  void start_retry_join(std::function<void()> exhausted);
  // Calls `tried` once every configured join method has been attempted, successfully or not.
  void when_tried(std::function<void()> tried);

 private:
  void start_rejoin();
  void start_auto_rejoin();
  void finish_attempt(bool& open);

  const Parts parts_;
  Rng rng_;
  std::unique_ptr<SnapshotRejoin> rejoin_;
  std::unique_ptr<Mdns> mdns_;
  // True until the first attempt of retry-join, or of the rejoin from the snapshot, has finished.
  bool retry_join_pending_ = false, rejoin_pending_ = false;
  std::function<void()> tried_;
};

}  // namespace starling::agent
