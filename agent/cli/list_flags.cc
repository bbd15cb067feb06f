#include "agent/cli/list_flags.h"

#include "agent/config/event_rules.h"

namespace starling::agent {

FlagSet::Setter whole_numbers(std::vector<std::uint32_t>& target, std::uint32_t min,
                              std::uint32_t max, std::string range_error) {
  return [=, &target](std::string_view text) {
    target.clear();
    return each_part(text, [&](std::string_view part) -> ParseError {
      const auto count = whole_in(part);
      if (!count) return "parse error";
      if (*count < min || *count > max) return range_error;
      target.push_back(static_cast<std::uint32_t>(*count));
      return std::nullopt;
    });
  };
}

std::vector<StopRule> all_rules() {
  std::vector<StopRule> rules;
  for (const StopKind kind :
       {StopKind::automatic, StopKind::hops, StopKind::compare, StopKind::digest,
        StopKind::saturate, StopKind::decay, StopKind::count}) {
    rules.push_back({.kind = kind});
  }
  return rules;
}

FlagSet::Setter stop_rules(std::vector<StopRule>& target) {
  return [&target](std::string_view text) {
    target.clear();
    if (text == "all") {
      target = all_rules();
      return ParseError();
    }
    std::string whole;
    const auto finish = [&]() -> ParseError {
      const auto rule = parse_gossip(whole);
      if (!rule) return rule.error();
      target.push_back(*rule);
      return std::nullopt;
    };
    // A comma followed by a digit is part of a rule and gives its fanout: hops:7,10.
    ParseError error = each_part(text, [&](std::string_view part) -> ParseError {
      const bool fanout = !part.empty() && part[0] >= '0' && part[0] <= '9';
      if (!whole.empty() && !fanout) {
        if (ParseError rule_error = finish()) return rule_error;
        whole.clear();
      }
      whole += (whole.empty() ? "" : ",") + std::string(part);
      return std::nullopt;
    });
    return error ? error : finish();
  };
}

std::expected<std::optional<io::ResultFile>, std::string> open_results(const std::string& path) {
  if (path.empty()) return std::nullopt;
  auto file = io::ResultFile::open(path);
  if (!file) return std::unexpected(file.error());
  return std::move(*file);
}

}  // namespace starling::agent
