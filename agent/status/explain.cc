#include "agent/status/explain.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "agent/base/dns/addresses.h"
#include "core/base/hash.h"
#include "node/member/base/durations.h"
#include "node/member/log/trace_log.h"

namespace starling::agent {
namespace {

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

std::string_view state_text(MemberState state) {
  switch (state) {
    case MemberState::alive:
      return "alive";
    case MemberState::suspect:
      return "suspect";
    case MemberState::dead:
      return "dead";
    case MemberState::left:
      return "left";
  }
  return "";
}

std::string_view leave_text(LeaveStage stage) {
  switch (stage) {
    case LeaveStage::none:
      return "none";
    case LeaveStage::intent:
      return "broadcasting leave intent";
    case LeaveStage::dead:
      return "broadcasting dead message";
    case LeaveStage::propagate:
      return "waiting for leave to propagate";
    case LeaveStage::left:
      return "has left";
  }
  return "";
}

double rounded_s(Duration time) {
  return std::round(in_seconds(std::max(time, Duration{0})) * 1e3) / 1e3;
}

double rounded_ms(Duration time) {
  return std::round(in_seconds(time) * 1e6) / 1e3;
}

ExplainedSuspicion suspicion_section(const Explanation& explanation,
                                     const MemberHistory::Member* history, const NameOf& name_of) {
  std::vector<std::string> accusers;
  for (std::size_t i = 0; i < 1 + std::size_t{explanation.confirmations}; ++i) {
    const NameHash hash = explanation.accusers[i];
    std::string name;
    if (history != nullptr && history->suspicion) {
      for (const std::string& seen : history->suspicion->accusers) {
        if (hash_name(seen) == hash) name = seen;
      }
    }
    if (name.empty()) name = name_of(hash);
    accusers.push_back(name.empty() ? "?" : name);
  }
  return {.since_s = rounded_s(explanation.now - explanation.suspicion_started),
          .ends_in_s = rounded_s(explanation.suspicion_ends - explanation.now),
          .confirmations = explanation.confirmations,
          .confirmations_needed = explanation.confirmations_needed,
          .accusers = std::move(accusers)};
}

ExplainedMember member_section(std::string_view name, const Explanation& explanation) {
  ExplainedMember member{.name = std::string(name),
                         .address = format_endpoint(explanation.endpoint),
                         .state = std::string(state_text(explanation.state)),
                         .status = "unknown to Serf",
                         .incarnation = to_number(explanation.incarnation),
                         .changed_s = rounded_s(explanation.now - explanation.state_changed),
                         .in_node_list = explanation.listed,
                         .hosted = explanation.hosted,
                         .supports_extensions = explanation.supports_extensions};
  if (explanation.status == MemberStatus::none) return member;
  member.status = to_text(explanation.status);
  member.status_time = to_number(explanation.status_time);
  if (explanation.status != MemberStatus::alive) {
    member.gone_s = rounded_s(explanation.now - explanation.gone_since);
  }
  return member;
}

ExplainedDetection detection_section(const Explanation& explanation,
                                     const std::vector<std::string>& observers) {
  ExplainedDetection section{.time_s = rounded_s(explanation.detect.within),
                             .dry_run = explanation.detect.dry_run,
                             .observers = observers};
  if (!explanation.observed) return section;
  if (explanation.last_ack != Instant{}) {
    section.last_ack_ago_s = rounded_s(explanation.now - explanation.last_ack);
    section.round_trip_ms = rounded_ms(explanation.round_trip);
    section.longest_heartbeat_gap_ms = rounded_ms(explanation.longest_heartbeat_gap);
  }
  if (explanation.decided_at != Instant{}) {
    section.decided_ago_s = rounded_s(explanation.now - explanation.decided_at);
    section.voters_asked = explanation.voters;
    section.voters_responded = explanation.voters_responded;
  }
  return section;
}

ExplainedPath path_section(const ObserverPath& path, Duration swim_time) {
  if (!path.report) {
    return {path.observer, "no-response",
            "the observer did not respond; run explain on that agent"};
  }
  const PathReport& report = *path.report;
  if (!report.observed) {
    return {path.observer, "not-observing", "that agent sends no heartbeats to the member"};
  }
  ExplainedPath section{.observer = path.observer,
                        .state = std::string(to_text(report.state)),
                        .description = std::string(path_description(report.state)),
                        .detection_in_effect = detection_text(report.detect_in_effect),
                        .detection_in_effect_s = rounded_s(report.detect_in_effect),
                        .round_trip_ms = rounded_ms(report.round_trip),
                        .heartbeat_loss_percent = report.heartbeat_loss_percent};
  if (report.detect_in_effect == Duration::zero()) {
    *section.detection_in_effect += fmt::format(", about {:.0f} s", in_seconds(swim_time));
  }
  if (!report.relay.address.empty()) {
    section.relay = path.relay_name.empty() ? format_endpoint(report.relay) : path.relay_name;
  }
  return section;
}

void add_history(ExplainResponse& result, Instant now, const MemberHistory::Member& history) {
  if (const auto& probe = history.probe) {
    result.probe = ExplainedProbe{rounded_s(now - probe->at), probe->result};
    if (probe->round_trip) result.probe->round_trip_ms = rounded_ms(*probe->round_trip);
  }
  if (const auto& death = history.death) {
    result.death = ExplainedDeath{rounded_s(now - death->at), death->from, death->incarnation};
  }
  result.history_dropped = history.dropped;
  for (const MemberHistory::HistoryEntry& entry : history.entries) {
    result.history.push_back({rounded_s(now - entry.at), entry.text});
  }
}

}  // namespace

std::string age_text(Instant now, Instant then) {
  return fmt::format("{:.3f}", in_seconds(std::max(now - then, Duration{0})));
}

ExplainResponse explain(std::string_view name, const Explanation& explanation,
                        const MemberHistory::Member* history, const NameOf& name_of,
                        const std::vector<std::string>& observers) {
  ExplainResponse result;
  if (explanation.known) {
    result.member = member_section(name, explanation);
    if (explanation.hosted) {
      result.host = ExplainedHost{explanation.health, std::string(leave_text(explanation.leave))};
    }
    if (explanation.detect) result.detection = detection_section(explanation, observers);
    if (explanation.suspicion) {
      result.suspicion = suspicion_section(explanation, history, name_of);
    }
  }
  if (explanation.has_intent) {
    result.intent = ExplainedIntent{explanation.intent == IntentKind::join ? "join" : "leave",
                                    to_number(explanation.intent_time)};
  }
  if (history != nullptr) add_history(result, explanation.now, *history);
  return result;
}

void add_paths(ExplainResponse& result, const std::vector<ObserverPath>& paths,
               Duration swim_time) {
  if (paths.empty()) return;
  bool degraded = false;
  for (const ObserverPath& path : paths) {
    result.paths.push_back(path_section(path, swim_time));
    if (path.report && path.report->observed && path.report->state != PathState::healthy) {
      degraded |= !path.has_other_cause;
    }
  }
  if (result.member) result.member->degraded = degraded;
}

}  // namespace starling::agent
