// Context: the facilities that all components of a Member share. Control thread only.
#pragma once

#include "core/engine/engine.h"
#include "node/member/commands/command_queue.h"
#include "node/member/commands/fleet_link.h"
#include "node/member/commands/gate.h"
#include "node/member/commands/logger.h"

namespace starling::member {

struct Context {
  // See CommandQueue for `ring_bytes`. Both references must outlive this object.
  Context(Host& application, Engine& its_engine, std::size_t ring_bytes)
      : host(application),
        engine(its_engine),
        log(&host),
        timers(host),
        commands(its_engine.commands(), ring_bytes, host, timers) {}
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  // Resolves a join target.
  void resolve(Lookup lookup) {
    if (redirect_join) redirect_join(lookup);
    host.resolve(std::move(lookup));
  }

  ClusterTime time() const { return engine.cluster_time(host.now(), host.wall_us()); }

  Host& host;
  const Engine& engine;
  const Logger log;
  Timers timers;
  CommandQueue commands;
  Gate gate{host, [this] { return time().us; }};
  FleetLink* fleet = nullptr;  // null in a flat cluster
  // If set, may wrap Lookup::done to replace the addresses.
  std::function<void(Lookup&)> redirect_join;
};

}  // namespace starling::member
