#include "agent/config/event_rules.h"

namespace starling::agent {

bool EventRule::matches(std::string_view name) const {
  if (!pattern.ends_with('*')) return name == pattern;
  return name.starts_with(pattern.substr(0, pattern.size() - 1));
}

std::expected<StopRule, std::string> parse_gossip(std::string_view text) {
  if (const auto rule = parse_stop_rule(text)) return *rule;
  if (parse_stop_rule(text.substr(0, text.find(':')))) {
    return std::unexpected("Invalid number in gossip rule " + std::string(text) +
                           ": CHANCE must be 0.01 to 0.93, other limits 1 to 64, and the fan-out 1 "
                           "to 32; auto and count take no number");
  }
  return std::unexpected("Unknown gossip rule: " + std::string(text) + ". It must be " +
                         std::string(stop_rule_syntax()));
}

std::expected<EventRule, std::string> parse_event_rule(std::string_view line) {
  const std::size_t end = line.rfind('=');
  if (end == std::string_view::npos || end == 0) {
    return std::unexpected("event_gossip must be EVENT=RULE, not " + std::string(line));
  }
  if (line.find('*') < end - 1) {
    return std::unexpected("event_gossip for " + std::string(line.substr(0, end)) +
                           ": * is only allowed at the end");
  }
  const auto rule = parse_gossip(line.substr(end + 1));
  if (!rule) {
    return std::unexpected("event_gossip for " + std::string(line.substr(0, end)) + ": " +
                           rule.error());
  }
  return EventRule{.pattern = line.substr(0, end), .rule = *rule};
}

StopRule rule_for_event(std::span<const std::string> lines, std::string_view name) {
  for (const std::string& line : lines) {
    const auto rule = parse_event_rule(line);
    if (rule && rule->matches(name)) return rule->rule;
  }
  return {};
}

}  // namespace starling::agent
