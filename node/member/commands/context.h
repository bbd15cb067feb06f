// Context: the facilities that all components of a Member share. Control thread only.
#pragma once

#include "node/member/commands/command_queue.h"
#include "node/member/commands/fleet_link.h"
#include "node/member/commands/gate.h"
#include "node/member/commands/logger.h"

namespace starling::member {

struct Context {
  // See CommandQueue for the parameters.
  Context(Host& application, CommandWriter& writer, std::size_t ring_bytes)
      : host(application), log(&host), timers(host), commands(writer, ring_bytes, host, timers) {}
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  // Resolves a join target.
  void resolve(Lookup lookup) {
    if (redirect_join) redirect_join(lookup);
    host.resolve(std::move(lookup));
  }

  Host& host;
  const Logger log;
  Timers timers;
  CommandQueue commands;
  Gate gate{host};
  FleetLink* fleet = nullptr;  // null in a flat cluster
  // If set, may wrap Lookup::done to replace the addresses.
  std::function<void(Lookup&)> redirect_join;
};

}  // namespace starling::member
