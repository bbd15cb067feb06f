#include "agent/members/explain.h"

#include <algorithm>
#include <array>
#include <chrono>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "agent/dns/addresses.h"
#include "agent/members/degraded_paths.h"
#include "core/base/hash.h"
#include "member/base/durations.h"

namespace starling::agent {
namespace {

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

std::string bool_text(bool value) {
  return value ? "true" : "false";
}

Tags suspicion_section(const Explanation& explanation, const MemberHistory::Member* history,
                       const NameOf& name_of) {
  std::string accusers;
  for (std::size_t i = 0; i < 1 + std::size_t{explanation.confirmations}; ++i) {
    const NameHash hash = explanation.accusers[i];
    std::string name;
    if (history != nullptr && history->suspicion) {
      for (const std::string& seen : history->suspicion->accusers) {
        if (hash_name(seen) == hash) name = seen;
      }
    }
    if (name.empty()) name = name_of(hash);
    accusers += (accusers.empty() ? "" : ", ") + (name.empty() ? "?" : name);
  }
  return {{"since_s", age_text(explanation.now, explanation.suspicion_started)},
          {"ends_in_s",
           fmt::format("{:.3f}", in_seconds(std::max(explanation.suspicion_ends - explanation.now,
                                                     Duration{0})))},
          {"confirmations", std::to_string(explanation.confirmations)},
          {"confirmations_needed", std::to_string(explanation.confirmations_needed)},
          {"accusers", accusers}};
}

Tags member_section(std::string_view name, const Explanation& explanation) {
  Tags member{{"name", std::string(name)},
              {"address", format_endpoint(explanation.endpoint)},
              {"state", std::string(state_text(explanation.state))},
              {"incarnation", std::to_string(to_number(explanation.incarnation))},
              {"changed_s", age_text(explanation.now, explanation.state_changed)},
              {"in_node_list", bool_text(explanation.listed)},
              {"hosted", bool_text(explanation.hosted)},
              {"supports_extensions", bool_text(explanation.supports_extensions)}};
  if (explanation.status == MemberStatus::none) {
    member["status"] = "unknown to Serf";
    return member;
  }
  member["status"] = std::string(to_text(explanation.status));
  member["status_time"] = std::to_string(to_number(explanation.status_time));
  if (explanation.status != MemberStatus::alive) {
    member["gone_s"] = age_text(explanation.now, explanation.gone_since);
  }
  return member;
}

std::string milliseconds_text(Duration time) {
  return fmt::format("{:.3f}", in_seconds(time) * 1000);
}

Tags detection_section(const Explanation& explanation, const std::vector<std::string>& observers) {
  Tags section{{"time", format_duration(explanation.detect.within)},
               {"dry_run", bool_text(explanation.detect.dry_run)},
               {"observers", fmt::format("{}", fmt::join(observers, ", "))}};
  if (!explanation.observed) return section;
  if (explanation.last_ack != Instant{}) {
    section["last_ack_ago_s"] = age_text(explanation.now, explanation.last_ack);
    section["round_trip_ms"] = milliseconds_text(explanation.round_trip);
    section["longest_heartbeat_gap_ms"] = milliseconds_text(explanation.longest_heartbeat_gap);
  }
  if (explanation.decided_at != Instant{}) {
    section["decided_ago_s"] = age_text(explanation.now, explanation.decided_at);
    section["voters_asked"] = std::to_string(explanation.voters);
    section["voters_responded"] = std::to_string(explanation.voters_responded);
  }
  return section;
}

Tags path_section(const ObserverPath& path, Duration swim_time) {
  if (!path.report) {
    return {{"observer", path.observer},
            {"state", "no-response"},
            {"description", "the observer did not respond; run explain on that agent"}};
  }
  const PathReport& report = *path.report;
  if (!report.observed) {
    return {{"observer", path.observer},
            {"state", "not-observing"},
            {"description", "that agent sends no heartbeats to the member"}};
  }
  Tags section{
      {"observer", path.observer},
      {"state", std::string(to_text(report.state))},
      {"description", std::string(path_description(report.state))},
      {"detection_in_effect", detection_text(report.detect_in_effect)},
      {"detection_in_effect_s", fmt::format("{:.3f}", in_seconds(report.detect_in_effect))},
      {"heartbeat_loss_percent", std::to_string(report.heartbeat_loss_percent)},
      {"round_trip_ms", milliseconds_text(report.round_trip)}};
  if (report.detect_in_effect == Duration::zero()) {
    section["detection_in_effect"] += fmt::format(", about {:.0f} s", in_seconds(swim_time));
  }
  if (!report.relay.address.empty()) {
    section["relay"] = path.relay_name.empty() ? format_endpoint(report.relay) : path.relay_name;
  }
  return section;
}

void add_history(Stats& result, Instant now, const MemberHistory::Member& history) {
  if (history.probe) {
    Tags& probe = result["probe"];
    probe = {{"ago_s", age_text(now, history.probe->at)}, {"result", history.probe->result}};
    if (history.probe->round_trip) {
      probe["round_trip_ms"] = fmt::format("{:.3f}", in_seconds(*history.probe->round_trip) * 1000);
    }
  }
  if (history.death) {
    result["death"] = {{"ago_s", age_text(now, history.death->at)},
                       {"by", history.death->from},
                       {"incarnation", std::to_string(history.death->incarnation)}};
  }
  if (history.dropped > 0) {
    result["history_limit"] = {{"dropped", std::to_string(history.dropped)}};
  }
  std::size_t number = 0;
  for (const MemberHistory::HistoryEntry& happening : history.entries) {
    result["history"][fmt::format("{:02}", ++number)] =
        age_text(now, happening.at) + " " + happening.text;
  }
}

// Returns whether the key has a numeric value.
bool is_number(std::string_view key) {
  constexpr std::array<std::string_view, 9> counts{
      "voters_asked", "voters_responded", "incarnation",
      "status_time",  "health_score",     "confirmations_needed",
      "time",         "confirmations",    "dropped"};
  return key.ends_with("_s") || key.ends_with("_ms") || key.ends_with("_percent") ||
         std::ranges::find(counts, key) != counts.end();
}

nlohmann::ordered_json json_value(std::string_view key, const std::string& text) {
  if (text == "true" || text == "false") {
    if (key == "in_node_list" || key == "hosted" || key == "dry_run" || key == "degraded" ||
        key == "supports_extensions")
      return text == "true";
  }
  if (!is_number(key)) return text;
  const auto number = nlohmann::ordered_json::parse(text, nullptr, false);
  return number.is_number() ? number : nlohmann::ordered_json(text);
}

}  // namespace

std::string age_text(Instant now, Instant then) {
  return fmt::format("{:.3f}", in_seconds(std::max(now - then, Duration{0})));
}

Stats explain(std::string_view name, const Explanation& explanation,
              const MemberHistory::Member* history, const NameOf& name_of,
              const std::vector<std::string>& observers) {
  Stats result;
  if (explanation.known) {
    result["member"] = member_section(name, explanation);
    if (explanation.hosted) {
      result["host"] = {{"health_score", std::to_string(explanation.health)},
                        {"leave", std::string(leave_text(explanation.leave))}};
    }
    if (explanation.detect) result["detection"] = detection_section(explanation, observers);
    if (explanation.suspicion) {
      result["suspicion"] = suspicion_section(explanation, history, name_of);
    }
  }
  if (explanation.has_intent) {
    result["intent"] = {{"kind", explanation.intent == IntentKind::join ? "join" : "leave"},
                        {"time", std::to_string(to_number(explanation.intent_time))}};
  }
  if (history != nullptr) add_history(result, explanation.now, *history);
  return result;
}

void add_paths(Stats& result, const std::vector<ObserverPath>& paths, Duration swim_time) {
  if (paths.empty()) return;
  bool degraded = false;
  std::size_t number = 0;
  for (const ObserverPath& path : paths) {
    result[fmt::format("path_{}", ++number)] = path_section(path, swim_time);
    if (path.report && path.report->observed && path.report->state != PathState::healthy) {
      degraded = true;
    }
  }
  result["member"]["degraded"] = bool_text(degraded);
}

nlohmann::ordered_json explanation_json(const Stats& result) {
  nlohmann::ordered_json shown = nlohmann::ordered_json::object();
  for (const auto& [section, values] : result) {
    if (section == "history") {
      nlohmann::ordered_json& history = shown[section] = nlohmann::ordered_json::array();
      for (const auto& [number, line] : values) {
        const std::size_t space = line.find(' ');
        history.push_back({{"ago_s", json_value("ago_s", line.substr(0, space))},
                           {"message", space == std::string::npos ? "" : line.substr(space + 1)}});
      }
      continue;
    }
    nlohmann::ordered_json object = nlohmann::ordered_json::object();
    for (const auto& [key, text] : values) object[key] = json_value(key, text);
    if (section.starts_with("path_")) {
      shown["paths"].push_back(std::move(object));
    } else {
      shown[section] = std::move(object);
    }
  }
  return shown;
}

}  // namespace starling::agent
