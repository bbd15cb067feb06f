// Selects the stop rule for an event by its name: the option event_gossip.
//
// Each entry is "PATTERN=RULE", and the first match wins. A pattern is a name, or a prefix followed
// by "*". Pure functions.
#pragma once

#include <expected>
#include <span>
#include <string>
#include <string_view>

#include "core/serf/stop_rule.h"

namespace starling::agent {

struct EventRule {
  std::string_view pattern;
  StopRule rule;
  bool matches(std::string_view name) const;
};
// Parses "PATTERN=RULE". The error is a message for the user.
std::expected<EventRule, std::string> parse_event_rule(std::string_view line);
// Parses a stop rule in the syntax of core/serf/stop_rule.h.
std::expected<StopRule, std::string> parse_gossip(std::string_view text);

// Returns the default rule if no entry matches. Skips invalid entries.
StopRule rule_for_event(std::span<const std::string> lines, std::string_view name);

}  // namespace starling::agent
