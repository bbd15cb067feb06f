// Formats engine traces as log lines, in Serf's and memberlist's wording where one exists.
//
// Pure functions. Control thread.
#pragma once

#include <optional>
#include <string>

#include "core/api/detection.h"
#include "core/api/events.h"
#include "node/member/log/level.h"

namespace starling::member {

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

// The inverse of to_text(PathState). Returns nullopt for any other text.
std::optional<PathState> path_state_from(std::string_view text);
// Formats a detection time in effect, rounded up to milliseconds. Zero is "SWIM".
std::string detection_text(Duration detect_in_effect);

// Describes a stalled transfer, or a narrow path if `stall_cause` is empty.
std::string transfer_warning(std::string_view transfer, const Endpoint& peer,
                             std::string_view stall_cause);

}  // namespace starling::member
