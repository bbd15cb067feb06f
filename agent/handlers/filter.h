// Event filters for handlers and RPC streams, and the handler specifications of the command line.
//
// protocol/serf sections 16.4 and 17. Value types; any thread.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "agent/handlers/event.h"

namespace starling::agent {

// One element of a filter list:
// - "*", a member event, "user", "query", "user:NAME" or "query:NAME";
// - "ordered" or "ordered:TOPIC": ordered events and gaps;
// - "gap": missed events. Streams receive the gaps of their other filters without it;
// - "optimistic" or "optimistic:TOPIC": tentative and void events;
// - streams only: "kv" or "kv:PREFIX", for changes of the KV store;
// - handlers only: "incident" or "incident:KIND", for the start and the end of each;
// - handlers only: a delayed member event such as "member-failed+30s" (delayed_events.h).
struct EventFilter {
  std::string kind = "*";
  std::string name;  // event or query name, topic, or key prefix; empty matches any
  Duration delay{};  // member events: the time for which the change must persist

  bool valid() const;  // whether a handler may use this filter
  bool selects_user_events() const { return kind == "*" || kind == "user"; }
  bool selects_member_events() const { return kind == "*" || kind.starts_with("member-"); }
  // Whether an order::Consumer serves this filter.
  bool needs_consumer() const { return kind == "ordered" || kind == "optimistic"; }
  bool matches_key(std::string_view key) const { return kind == "kv" && key.starts_with(name); }
  bool matches(const HandlerEvent& event) const;
  friend bool operator==(const EventFilter&, const EventFilter&) = default;
};

// Parses a comma-separated list; an empty text matches every event. Elements are neither trimmed
// nor validated.
std::vector<EventFilter> parse_event_filters(std::string_view text);

// A command to run for the events of one filter.
struct EventScript {
  EventFilter filter;
  std::string command;
  friend bool operator==(const EventScript&, const EventScript&) = default;
};

// Parses "FILTERS=COMMAND", split at the first '=', or a bare command. Returns one script per
// filter. The error is Serf's, e.g. "Invalid event script: Event 'K' invoking 'C'", followed by the
// reason if a delay is invalid.
std::expected<std::vector<EventScript>, std::string> parse_event_script(std::string_view text);

}  // namespace starling::agent
