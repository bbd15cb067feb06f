// Explains a member's state by combining the engine's Explanation with the agent's history.
//
// The result is the response to the RPC command `explain`: sections of string keys and values, as
// in `stats`. Keys ending in `_s` are seconds and keys ending in `_ms` are milliseconds, both with
// three decimals. Unknown or inapplicable values are omitted. Sections:
//   member         name, status, address, state, incarnation, status_time, in_node_list, hosted,
//                  supports_extensions, changed_s, gone_s, degraded (if the observers were asked)
//   suspicion      since_s, ends_in_s, confirmations, confirmations_needed, accusers
//   probe          ago_s, result, round_trip_ms
//   detection      time, dry_run, observers
//                  on an observer: last_ack_ago_s, round_trip_ms, longest_heartbeat_gap_ms
//                  after a decision: decided_ago_s, voters_asked, voters_responded
//   path_1, ...    observer, state (a PathState, "no-response" or "not-observing"), description
//                  from an observer: detection_in_effect, detection_in_effect_s (0: only SWIM),
//                  heartbeat_loss_percent, round_trip_ms, relay
//   death          ago_s, by, incarnation
//   intent         kind, time (an intent received for a name that is not a member)
//   host           health_score, leave (a member that this agent hosts)
//   history        01, 02, ...: age and message, oldest first, e.g. "12.345 joined"
//   history_limit  dropped (the number of older entries discarded, if any)
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "agent/members/history.h"
#include "agent/members/requests.h"
#include "core/shard/explain.h"
#include "member/direct/path_responder.h"

namespace starling::agent {

// Returns the name of the member with this hash, or an empty string.
using NameOf = std::function<std::string(NameHash)>;

// `history` may be nullptr. Accusers that neither the history nor `name_of` can resolve appear as
// "?". Returns an empty result if the name is unknown.
Stats explain(std::string_view name, const Explanation& explanation,
              const MemberHistory::Member* history, const NameOf& name_of,
              const std::vector<std::string>& observers = {});

struct ObserverPath {
  std::string observer;
  std::optional<PathReport> report;  // nullopt if the observer has not responded
  std::string relay_name;            // empty if unknown
};
// Adds the path sections and `degraded` to a result of explain() for a known member. `swim_time`
// is the estimated time in which SWIM alone detects a failure. Does nothing if `paths` is empty.
void add_paths(Stats& result, const std::vector<ObserverPath>& paths, Duration swim_time);

// Converts a result of explain() to JSON for the CLI and HTTP. Numbers and booleans are typed, and
// `history` is an array of {"ago_s", "message"}, oldest first. The path sections become the array
// `paths`. Strings may contain arbitrary bytes from untrusted senders, so the caller must replace
// invalid UTF-8 when serializing.
nlohmann::ordered_json explanation_json(const Stats& result);

// Returns the seconds elapsed since `then`, e.g. "2.123".
std::string age_text(Instant now, Instant then);

}  // namespace starling::agent
