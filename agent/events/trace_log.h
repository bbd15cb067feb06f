// Formats engine traces as log lines, in Serf's and memberlist's wording where one exists.
//
// Pure functions. Control thread.
#pragma once

#include <optional>
#include <string>

#include "agent/log/log.h"
#include "core/api/events.h"

namespace starling::agent {

struct TraceLine {
  LogLevel level = LogLevel::debug;
  std::string text;  // "memberlist: ..." or "serf: ..."
};

// `own_name` distinguishes name conflicts of the local member from those of other members.
TraceLine trace_line(const events::Trace& trace, std::string_view own_name);

// Returns the log line for a member event, or nullopt if only the status changed. `was_failed`
// means that the member had failed before this event; a leave is then logged as forced.
std::optional<TraceLine> member_line(const events::Member& event, bool was_failed);

// Returns the log rate limit for this kind (see LogLimiter): low for rejected input, higher for
// valid peer activity.
unsigned lines_per_second(TraceKind kind);

}  // namespace starling::agent
