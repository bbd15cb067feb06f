#include "agent/status/accusations.h"

#include <algorithm>

namespace starling::agent {

void Accusations::apply(const Event& event) {
  const auto* const trace = event.as<events::Trace>();
  if (trace == nullptr) return;
  switch (trace->kind) {
    case TraceKind::suspect_started:
      return accuse(event.at, {.what = "suspected", .name = trace->name, .by = trace->from});
    case TraceKind::suspect_confirmed:
      return accuse(event.at, {.what = "confirmed", .name = trace->name, .by = trace->from});
    case TraceKind::refuted:
    case TraceKind::member_alive:
      return end({.what = "refuted", .name = trace->name, .by = ""});
    case TraceKind::member_dead:
      return end({.what = "dead", .name = trace->name, .by = trace->from});
    case TraceKind::member_left:
    case TraceKind::member_reaped:
      return end({.what = "gone", .name = trace->name, .by = ""});
    default:
      return;
  }
}

void Accusations::rotate_window(Instant now) {
  const Duration passed = now - window_began_;
  if (passed < window) return;
  for (auto at = accusers_.begin(); at != accusers_.end();) {
    at->second = {.before = passed < 2 * window ? at->second.now : 0, .now = 0};
    at = at->second.before == 0 ? accusers_.erase(at) : std::next(at);
  }
  window_began_ = now;
}

void Accusations::accuse(Instant at, const Change& change) {
  rotate_window(at);
  if (const auto known = accusers_.find(change.by); known != accusers_.end()) {
    ++known->second.now;
  } else if (accusers_.size() < names_max) {
    accusers_[std::string(change.by)].now = 1;
  }
  if (suspected_.size() < names_max) suspected_.emplace(change.name);
  changes_.notify(change);
}

void Accusations::end(const Change& change) {
  const auto at = suspected_.find(change.name);
  if (at == suspected_.end()) return;
  suspected_.erase(at);
  changes_.notify(change);
}

std::vector<Accusations::Accuser> Accusations::accusers(Instant now, std::size_t limit) const {
  // Weight the previous window by its overlap with the last hour.
  const double part = std::clamp(1 - std::chrono::duration<double>(now - window_began_) /
                                         std::chrono::duration<double>(window),
                                 0.0, 1.0);
  std::vector<Accuser> all;
  for (const auto& [name, count] : accusers_) {
    const auto before = static_cast<std::uint64_t>(static_cast<double>(count.before) * part);
    if (before + count.now > 0) all.push_back({.name = name, .times = before + count.now});
  }
  std::ranges::stable_sort(all, std::ranges::greater(), &Accuser::times);
  if (all.size() > limit) all.resize(limit);
  return all;
}

}  // namespace starling::agent
