// How the agent finds its cluster, and finds it again: everything that dials others.
//
// Joins that were configured, tried once or again and again; the members of an earlier life; those
// that answer on the local network; and, when everybody is lost, all places that were ever known.
// Each way is a class of its own; this one knows their order and what they are told. Owned by the
// agent, control thread only.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "agent/cluster/auto_rejoin.h"
#include "agent/cluster/engine_runner.h"
#include "agent/cluster/joiner.h"
#include "agent/cluster/retry_join.h"
#include "agent/config/config.h"
#include "agent/dns/mdns.h"
#include "agent/dns/resolver.h"
#include "agent/log/log.h"
#include "agent/members/mirror.h"
#include "agent/snapshot/rejoin.h"
#include "agent/snapshot/snapshot.h"
#include "core/base/rng.h"

namespace starling::agent {

class JoinManager {
 public:
  // All outlive the finder.
  struct Parts {
    const Config& config;
    Log& log;
    const MembersMirror& members;
    EngineRunner& engine;
    Resolver& resolver;
    Snapshot* snapshot;  // nullptr: none is kept
    Endpoint bind;
    Endpoint advertise;
    std::uint64_t seed = 0;
  };
  // Begins to look for the members of an earlier life.
  explicit JoinManager(const Parts& parts);
  JoinManager(const JoinManager&) = delete;
  JoinManager& operator=(const JoinManager&) = delete;

  Joiner& joiner() { return joiner_; }
  // If it is configured; the error says why this host has no multicast.
  std::expected<void, std::string> start_mdns();
  // `exhausted` is called when the last try has failed.
  void start_retry_join(std::function<void()> exhausted);
  // Calls it as soon as each configured way has been tried once, whether or not it reached anybody.
  void when_tried(std::function<void()> tried);

  // To be called about once a second. `others`: living members that are not hosted here.
  void look(Instant now, std::size_t others);
  // A failed member has been forgotten by the engine.
  void remember(Instant now, const Endpoint& place);
  // We leave: nobody is looked for any more.
  void stop();

 private:
  void start_rejoin();
  void start_auto_rejoin();
  void end_try(bool& open);

  const Parts parts_;
  Rng rng_;
  Joiner joiner_;
  std::unique_ptr<RetryJoin> retry_join_;
  std::unique_ptr<SnapshotRejoin> rejoin_;
  std::unique_ptr<Resolver> auto_rejoin_resolver_;
  std::unique_ptr<AutoRejoin> auto_rejoin_;  // unless it is switched off
  std::unique_ptr<Mdns> mdns_;
  // These have not ended their first round.
  bool retry_join_open_ = false, rejoin_open_ = false;
  std::function<void()> tried_;
};

}  // namespace starling::agent
