#include "agent/handlers/filter.h"

#include <algorithm>
#include <array>
#include <optional>

#include "node/member/base/durations.h"

namespace starling::agent {

namespace {

constexpr std::array<std::string_view, 12> kinds = {
    "member-join", "member-leave", "member-failed", "member-update", "member-reap", "user",
    "query",       "ordered",      "optimistic",    "gap",           "incident",    "*"};

EventFilter parse_one(std::string_view text) {
  for (const std::string_view kind :
       {"user", "query", "ordered", "optimistic", "early", "kv", "incident"}) {
    if (text.size() > kind.size() && text.starts_with(kind) && text[kind.size()] == ':') {
      return {std::string(kind), std::string(text.substr(kind.size() + 1))};
    }
  }
  return {std::string(text), ""};
}

// Moves the delay of "member-failed+30s" from `kind` to `delay`. Returns the error, if any.
std::optional<std::string> take_delay(EventFilter& filter) {
  const std::size_t plus = filter.kind.find('+');
  if (plus == std::string::npos) return std::nullopt;
  if (!filter.kind.starts_with("member-")) {
    return "only member events can have a delay, e.g. member-failed+30s";
  }
  const auto delay = parse_duration(std::string_view(filter.kind).substr(plus + 1));
  if (!delay) return delay.error();
  if (*delay <= Duration::zero()) return "delay must be greater than 0";
  filter.delay = *delay;
  filter.kind.resize(plus);
  return std::nullopt;
}

}  // namespace

bool EventFilter::valid() const {
  return std::find(kinds.begin(), kinds.end(), kind) != kinds.end();
}

bool EventFilter::matches(const HandlerEvent& event) const {
  if (delay != event.delay) return false;
  if (kind == "ordered" || kind == "optimistic") {
    return event.position && event.is_optimistic() == (kind == "optimistic") &&
           (name.empty() || name == event.position->topic);
  }
  if (event.is_optimistic() || (event.position && event.position->already_delivered)) return false;
  if (event.kind == HandlerEvent::Kind::gap) return kind == "gap" && !event.position;
  if (kind == "*") return event.kind != HandlerEvent::Kind::incident;  // Serf has no such event
  const bool named = event.kind != HandlerEvent::Kind::member;
  return kind == event.kind_text() && (name.empty() || (named && name == event.name));
}

std::vector<EventFilter> parse_event_filters(std::string_view text) {
  if (text.empty()) return {EventFilter{}};
  // A key prefix may contain commas.
  if (text.starts_with("kv:")) return {{"kv", std::string(text.substr(3))}};
  std::vector<EventFilter> filters;
  std::size_t start = 0;
  while (true) {
    const std::size_t comma = text.find(',', start);
    filters.push_back(parse_one(text.substr(start, comma - start)));
    if (comma == std::string_view::npos) return filters;
    start = comma + 1;
  }
}

std::expected<std::vector<EventScript>, std::string> parse_event_script(std::string_view text) {
  const std::size_t equals = text.find('=');
  const bool filtered = equals != std::string_view::npos;
  const std::string command(filtered ? text.substr(equals + 1) : text);
  std::vector<EventScript> scripts;
  for (EventFilter& filter : parse_event_filters(filtered ? text.substr(0, equals) : "")) {
    const auto error = take_delay(filter);
    if (error || !filter.valid()) {
      return std::unexpected("Invalid event script: Event '" + filter.kind + "' invoking '" +
                             command + "'" + (error ? ": " + *error : ""));
    }
    scripts.push_back({std::move(filter), command});
  }
  return scripts;
}

}  // namespace starling::agent
