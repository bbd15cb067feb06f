#include "agent/status/history.h"

#include <algorithm>

#include <fmt/format.h>

#include "node/member/log/trace_log.h"

namespace starling::agent {
namespace {

void add_history_entry(MemberHistory::Member& member, Instant at, std::string text) {
  if (member.entries.size() == MemberHistory::events_max) {
    member.entries.pop_front();
    ++member.dropped;
  }
  member.entries.push_back({at, std::move(text)});
}

void accuse(MemberHistory::Suspicion& suspicion, std::string_view from) {
  const auto same = std::ranges::find(suspicion.accusers, from);
  if (same != suspicion.accusers.end()) return;
  if (suspicion.accusers.size() == MemberHistory::accusers_max) return;
  suspicion.accusers.emplace_back(from);
}

std::string change_text(MemberEventKind change) {
  switch (change) {
    case MemberEventKind::join:
      return "joined";
    case MemberEventKind::leave:
      return "left";
    case MemberEventKind::failed:
      return "failed";
    case MemberEventKind::update:
      return "updated its tags or address";
    case MemberEventKind::reap:
      return "reaped";
  }
  return "";
}

}  // namespace

MemberHistory::Member& MemberHistory::touch(std::string_view name) {
  if (const auto at = members_.find(name); at != members_.end()) {
    names_.splice(names_.begin(), names_, at->second.lru_position);
    return at->second.member;
  }
  if (members_.size() == names_max) {
    members_.erase(names_.back());
    names_.pop_back();
  }
  names_.emplace_front(name);
  Entry& entry = members_[std::string(name)];
  entry.lru_position = names_.begin();
  return entry.member;
}

const MemberHistory::Member* MemberHistory::find(std::string_view name) const {
  const auto at = members_.find(name);
  return at == members_.end() ? nullptr : &at->second.member;
}

std::vector<std::pair<std::string_view, const MemberHistory::Suspicion*>> MemberHistory::suspicions(
    std::size_t limit) const {
  std::vector<std::pair<std::string_view, const Suspicion*>> running;
  for (const auto& [name, entry] : members_) {
    if (running.size() == limit) break;
    if (entry.member.suspicion) running.emplace_back(name, &*entry.member.suspicion);
  }
  return running;
}

namespace {

// Keeps each member's longest gap, and only the silences_max longest overall.
void add_heartbeat_gap(std::vector<MemberHistory::HeartbeatGap>& silences,
                       const MemberHistory::HeartbeatGap& gap) {
  const auto same = std::ranges::find(silences, gap.name, &MemberHistory::HeartbeatGap::name);
  if (same == silences.end()) {
    silences.push_back(gap);
  } else if (same->length < gap.length) {
    *same = gap;
  }
  std::ranges::sort(silences, std::ranges::greater(), &MemberHistory::HeartbeatGap::length);
  if (silences.size() > MemberHistory::silences_max) silences.pop_back();
}

}  // namespace

void MemberHistory::record_heartbeat_gap(Instant at, const events::Trace& trace) {
  constexpr std::size_t hours = 24;
  if (heartbeat_gaps_.empty() || at - hour_ >= std::chrono::hours(1)) {
    // Add an empty bucket for each elapsed hour.
    const std::int64_t passed =
        heartbeat_gaps_.empty()
            ? 1
            : std::min<std::int64_t>(hours, (at - hour_) / std::chrono::hours(1));
    for (std::int64_t i = 0; i < passed; ++i) heartbeat_gaps_.emplace_back();
    while (heartbeat_gaps_.size() > hours) heartbeat_gaps_.pop_front();
    hour_ = at;
  }
  add_heartbeat_gap(heartbeat_gaps_.back(),
                    {.name = std::string(trace.name),
                     .ended = at,
                     .length = Duration(static_cast<std::int64_t>(trace.number))});
}

std::vector<MemberHistory::HeartbeatGap> MemberHistory::silences(Instant now) const {
  std::vector<HeartbeatGap> longest;
  for (const auto& hour : heartbeat_gaps_) {
    for (const HeartbeatGap& gap : hour) {
      if (now - gap.ended < std::chrono::hours(24)) add_heartbeat_gap(longest, gap);
    }
  }
  return longest;
}

void MemberHistory::apply(const Event& event) {
  if (const auto* trace = event.as<events::Trace>()) return on_trace(event.at, *trace);
  const auto* const member = event.as<events::Member>();
  if (member == nullptr) return;
  if (member->status == MemberStatus::failed || member->status == MemberStatus::left)
    touch(member->name).path.clear();
  if (member->change) {
    add_history_entry(touch(member->name), event.at, change_text(*member->change));
  } else if (member->status == MemberStatus::leaving) {
    add_history_entry(
        touch(member->name), event.at,
        fmt::format("announced leave intent, Lamport time {}", to_number(member->time)));
  } else if (member->status == MemberStatus::alive) {
    add_history_entry(touch(member->name), event.at, "alive again after leave intent");
  }
}

void MemberHistory::on_trace(Instant at, const events::Trace& trace) {
  // Only these trace kinds describe the member that they name.
  switch (trace.kind) {
    case TraceKind::probe_acked: {
      const Duration trip(static_cast<std::int64_t>(trace.number));
      touch(trace.name).probe = Probe{at, "acked", trip};
      return;
    }
    case TraceKind::probe_indirect:
      return add_history_entry(
          touch(trace.name), at,
          fmt::format("direct probe timed out, indirect probes sent: {}", trace.number));
    case TraceKind::probe_stream_acked: {
      Member& member = touch(trace.name);
      member.probe = Probe{at, "acked over TCP", std::nullopt};
      return add_history_entry(member, at, "probe acked only over TCP");
    }
    case TraceKind::probe_failed: {
      Member& member = touch(trace.name);
      member.probe = Probe{at, "unanswered", std::nullopt};
      return add_history_entry(member, at, "probe failed: no ack");
    }
    case TraceKind::suspect_started: {
      Member& member = touch(trace.name);
      member.suspicion = Suspicion{at, trace.number, {}};
      accuse(*member.suspicion, trace.from);
      return add_history_entry(
          member, at, fmt::format("suspected by {}, incarnation {}", trace.from, trace.number));
    }
    case TraceKind::suspect_confirmed: {
      Member& member = touch(trace.name);
      // The suspect_started trace may have been dropped.
      if (!member.suspicion) member.suspicion = Suspicion{at, 0, {}};
      accuse(*member.suspicion, trace.from);
      return add_history_entry(member, at, fmt::format("also suspected by {}", trace.from));
    }
    case TraceKind::suspect_timed_out: {
      Member& member = touch(trace.name);
      member.suspicion.reset();
      return add_history_entry(member, at,
                               fmt::format("suspicion timed out, confirmations: {}", trace.number));
    }
    case TraceKind::quorum_result:
      return add_history_entry(
          touch(trace.name), at,
          fmt::format("quorum probe: responded={} result={}", trace.number, trace.text));
    case TraceKind::heartbeat_resumed:
    case TraceKind::dry_run_failure:
      return record_heartbeat_gap(at, trace);
    case TraceKind::path_degraded:
      if (std::exchange(touch(trace.name).path, trace.text) == trace.text) return;
      return add_history_entry(
          touch(trace.name), at,
          fmt::format("path from this agent degraded: {}, detection time {}", trace.text,
                      detection_text(Duration(static_cast<std::int64_t>(trace.number)))));
    case TraceKind::path_recovered:
      if (std::exchange(touch(trace.name).path, {}).empty()) return;
      return add_history_entry(touch(trace.name), at,
                               "path from this agent recovered, or is no longer observed");
    case TraceKind::host_failed:
      return add_history_entry(touch(trace.name), at, "host unreachable");
    case TraceKind::heartbeat_failed:
      return add_history_entry(
          touch(trace.name), at,
          trace.number == 1
              ? "heartbeat timeout, unreachable from 1 peer"
              : fmt::format("heartbeat timeout, unreachable from {} peers", trace.number));
    case TraceKind::process_ended:
      return add_history_entry(touch(trace.name), at, "process exited");
    case TraceKind::refuted: {
      Member& member = touch(trace.name);
      member.suspicion.reset();
      return add_history_entry(member, at,
                               fmt::format("refuted an accusation, incarnation {}", trace.number));
    }
    case TraceKind::member_alive: {
      Member& member = touch(trace.name);
      member.suspicion.reset();
      member.death.reset();
      return add_history_entry(member, at, fmt::format("is alive, incarnation {}", trace.number));
    }
    case TraceKind::member_dead:
    case TraceKind::member_left: {
      Member& member = touch(trace.name);
      member.suspicion.reset();
      member.death = Death{at, std::string(trace.from), trace.number};
      return add_history_entry(
          member, at,
          trace.kind == TraceKind::member_left
              ? fmt::format("has left, incarnation {}", trace.number)
              : fmt::format("declared dead by {}, incarnation {}", trace.from, trace.number));
    }
    case TraceKind::member_reaped: {
      Member& member = touch(trace.name);
      member.suspicion.reset();
      return add_history_entry(member, at, "removed from the node list");
    }
    case TraceKind::conflict:
      return add_history_entry(touch(trace.name), at,
                               "name conflict: also claimed at another address");
    case TraceKind::flap:
      return add_history_entry(touch(trace.name), at, "flapped: rejoined shortly after failing");
    case TraceKind::reconnect:
      return add_history_entry(touch(trace.name), at, "reconnect attempted");
    default:
      return;
  }
}

}  // namespace starling::agent
