// Which events a handler or an RPC stream wants, and the handler specifications of the command
// line.
//
// protocol/serf sections 16.4 and 17. Values; any thread.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "agent/events/event.h"

namespace starling::agent {

// One element of a filter list: "*", a member event, "user", "query", "user:NAME" or "query:NAME";
// or "ordered" and "ordered:TOPIC", which are told of gaps as well; or "early" and "early:TOPIC",
// for what is tentative or void. Of streams alone also "kv" and "kv:PREFIX", for changes of the
// shared map; of handlers alone "member-failed+30s" and so on, see delayed_events.h.
struct EventFilter {
  std::string kind = "*";
  std::string name;  // of user events and queries, or a topic, or a prefix of keys; empty: any
  Duration delay{};  // of a member event, for those of whom it is still true then

  bool valid() const;  // for a handler
  bool wants_key(std::string_view key) const { return kind == "kv" && key.starts_with(name); }
  bool matches(const HandlerEvent& event) const;
  friend bool operator==(const EventFilter&, const EventFilter&) = default;
};

// A comma list; the empty text means every event. Elements are not trimmed and not checked.
std::vector<EventFilter> parse_event_filters(std::string_view text);

// A command to run for the events of one filter.
struct EventScript {
  EventFilter filter;
  std::string command;
  friend bool operator==(const EventScript&, const EventScript&) = default;
};

// "FILTERS=COMMAND", split at the first '=', or only a command. A list of filters gives as many
// scripts. The error is Serf's, e.g. "Invalid event script: Event 'K' invoking 'C'"; what is wrong
// with a delay follows it.
std::expected<std::vector<EventScript>, std::string> parse_event_script(std::string_view text);

}  // namespace starling::agent
