#include "agent/status/degraded_paths.h"

namespace starling::agent {

bool DegradedPaths::report(Instant at, const events::Trace& trace) {
  const std::optional<PathState> state = path_state_from(trace.text);
  if (!state || *state == PathState::healthy) return false;
  std::erase_if(paths_, [&](const auto& entry) { return at - entry.second.reported_at >= expiry; });
  auto entry = paths_.find(trace.name);
  if (entry == paths_.end()) {
    if (paths_.size() == paths_max) {
      ++reports_dropped_;
      return false;
    }
    const std::string member(trace.name);
    entry = paths_.emplace(member, DegradedPath{.member = member, .since = at}).first;
  }
  DegradedPath& path = entry->second;
  const bool changed = path.state != *state;
  path.state = *state;
  path.detect_in_effect = Duration(static_cast<std::int64_t>(trace.number));
  path.relay = *state == PathState::indirect ? trace.endpoint : Endpoint{};
  path.reported_at = at;
  return changed;
}

bool DegradedPaths::remove(std::string_view member) {
  const auto entry = paths_.find(member);
  if (entry == paths_.end()) return false;
  paths_.erase(entry);
  return true;
}

std::vector<DegradedPath> DegradedPaths::list(Instant now) const {
  std::vector<DegradedPath> current;
  for (const auto& [member, path] : paths_) {
    if (now - path.reported_at < expiry) current.push_back(path);
  }
  return current;
}

std::string_view path_description(PathState state) {
  switch (state) {
    case PathState::healthy:
      return "the member acks heartbeats directly";
    case PathState::lossy:
      return "many heartbeats need a retry";
    case PathState::slow:
      return "a long round trip or a recent pause has raised the detection time";
    case PathState::indirect:
      return "the member acks only pings that another member relays";
    case PathState::tcp_only:
      return "the member acks only pings over TCP";
    case PathState::unreachable:
      return "the member acks no ping, and the observer does not reach a majority";
  }
  return "";
}

}  // namespace starling::agent
