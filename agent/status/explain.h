// Explains a member's state by combining the engine's Explanation with the agent's history.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/status/explain_response.h"
#include "agent/status/history.h"
#include "core/shard/explain.h"
#include "node/member/direct/path_responder.h"

namespace starling::agent {

// Returns the name of the member with this hash, or an empty string.
using NameOf = std::function<std::string(NameHash)>;

// `history` may be nullptr. Accusers that neither the history nor `name_of` can resolve appear as
// "?". Returns an empty result if the name is unknown.
ExplainResponse explain(std::string_view name, const Explanation& explanation,
                        const MemberHistory::Member* history, const NameOf& name_of,
                        const std::vector<std::string>& observers = {});

struct ObserverPath {
  std::string observer;
  std::optional<PathReport> report;  // nullopt if the observer has not responded
  std::string relay_name;            // empty if unknown
  bool has_other_cause = false;      // see incidents::Locator::explains()
};
// Adds the paths and `degraded` to a result of explain() for a known member. `swim_time`
// is the estimated time in which SWIM alone detects a failure. Does nothing if `paths` is empty.
void add_paths(ExplainResponse& result, const std::vector<ObserverPath>& paths, Duration swim_time);

// Returns the seconds elapsed since `then`, e.g. "2.123".
std::string age_text(Instant now, Instant then);

}  // namespace starling::agent
