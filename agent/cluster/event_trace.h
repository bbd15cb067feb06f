// How an event has reached the members: the answer to the RPC command `trace-event`.
//
// The engine asks them (core/exchange/event_trace.h); here their addresses become names, and
// instants become ages, as of the moment of the request. Control thread only.
#pragma once

#include <functional>
#include <string>

#include "agent/cluster/engine_runner.h"
#include "agent/members/mirror.h"
#include "agent/members/requests.h"

namespace starling::agent {

struct TraceParts {
  MembersMirror& members;  // outlives the request
  std::string own_name;
};
// `done` is called once, with an error when no event of that name is remembered.
void trace_event(EngineRunner& engine, TraceParts parts, const TraceEventRequest& request,
                 std::function<void(const EventTrace& trace, const std::string& error)> done);

}  // namespace starling::agent
