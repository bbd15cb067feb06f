#include "agent/status/path_log.h"

#include <utility>

#include "agent/status/degraded_paths.h"
#include "node/member/log/trace_log.h"

namespace starling::agent {

PathLog::~PathLog() {
  for (const auto& [member, episode] : episodes_) loop_.cancel(episode.timer);
}

void PathLog::on_degraded(const events::Trace& trace) {
  const std::optional<PathState> state = path_state_from(trace.text);
  if (!state) return;
  if (episodes_.size() == DegradedPaths::paths_max && !episodes_.contains(trace.name)) {
    if (std::exchange(overflow_logged_, true)) return;
    return log_.refused("path-overflow")
        .warn(
            "agent: Too many degraded paths to log each one: limit={}; check the network of this "
            "host, and see starling top for the total",
            DegradedPaths::paths_max);
  }
  const std::string member(trace.name);
  Episode& episode = episodes_[member];
  loop_.cancel(episode.timer);
  episode.timer = loop_.after(DegradedPaths::expiry, [this, member] { forget(member); });

  const unsigned bit = 1U << std::to_underlying(*state);
  const bool broken = *state != PathState::lossy && *state != PathState::slow;
  if (episode.states_logged != 0 && (!broken || (episode.states_logged & bit) != 0)) return;
  episode.states_logged |= bit;
  write(trace);
}

// The engine also reports path_recovered when the member fails. The delay lets that member event
// arrive first.
void PathLog::on_recovered(std::string_view member) {
  const auto entry = episodes_.find(member);
  if (entry == episodes_.end()) return;
  loop_.cancel(entry->second.timer);
  entry->second.timer = loop_.after(recovery_delay_, [this, name = entry->first] {
    write({.kind = TraceKind::path_recovered, .name = name});
    forget(name);
  });
}

void PathLog::forget(std::string_view member) {
  const auto entry = episodes_.find(member);
  if (entry == episodes_.end()) return;
  loop_.cancel(entry->second.timer);
  episodes_.erase(entry);
  if (episodes_.empty()) overflow_logged_ = false;
}

void PathLog::write(const events::Trace& trace) {
  const TraceLine line = trace_line(trace, "");
  log_.limited(to_text(trace.kind), lines_per_second_max).write(line.level, line.text);
}

}  // namespace starling::agent
