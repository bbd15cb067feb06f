// Implements the RPC command `trace-event`, which reports how an event reached the members.
//
// The engine collects the delivery reports (core/event_gossip/event_trace.h). This code resolves
// their addresses to member names, and converts each receive time to an age at the time of the
// request. Control thread only.
#pragma once

#include <functional>
#include <string>

#include "agent/host/engine_runner.h"
#include "agent/host/requests.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

struct TraceParts {
  MembersMirror& members;  // outlives the request
  std::string own_name;
};
// Calls `done` once, with an error if no recent event has that name.
void trace_event(EngineRunner& engine, TraceParts parts, const TraceEventRequest& request,
                 std::function<void(const EventTrace& trace, const std::string& error)> done);

}  // namespace starling::agent
