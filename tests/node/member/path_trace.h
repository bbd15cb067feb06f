// Builds path traces as the engine reports them.
#pragma once

#include <string_view>

#include "core/api/detection.h"
#include "core/api/events.h"

namespace starling::member {

inline Endpoint trace_relay() {
  return {IpAddress::v4(127, 0, 0, 3), 7946};
}

// `member` must outlive the trace.
inline events::Trace degraded_trace(std::string_view member, PathState state,
                                    Duration detect_in_effect) {
  return {.kind = TraceKind::path_degraded,
          .name = member,
          .endpoint = state == PathState::indirect ? trace_relay() : Endpoint{},
          .number = static_cast<std::uint64_t>(detect_in_effect.count()),
          .text = to_text(state)};
}

}  // namespace starling::member
