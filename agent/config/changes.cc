#include "agent/config/changes.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "agent/config/option_types.h"

namespace starling::agent {
namespace {

std::string_view remark_on(TakesEffect when) {
  switch (when) {
    case TakesEffect::at_start:
      return " (takes effect at the next start)";
    case TakesEffect::never:
      return " (has no effect)";
    case TakesEffect::at_reload:
      break;
  }
  return "";
}

}  // namespace

std::string to_text(const ConfigChange& change) {
  return fmt::format("{}: {} -> {}{}", change.key, change.before.empty() ? "''" : change.before,
                     change.after.empty() ? "''" : change.after, remark_on(change.takes_effect));
}

std::vector<ConfigChange> config_changes(const Config& before, const Config& after) {
  std::vector<ConfigChange> changes;
  for (const Option& option : all_options) {
    const std::string old_text = shown(option, before), new_text = shown(option, after);
    if (new_text == old_text) continue;
    const auto redacted = [&](const std::string& text) {
      return option.traits.secret && !text.empty() ? "(hidden)" : text;
    };
    changes.push_back({.key = std::string(option.key.empty() ? option.flag.name : option.key),
                       .before = redacted(old_text),
                       .after = redacted(new_text),
                       .takes_effect = option.traits.takes_effect});
  }
  std::ranges::sort(changes, {}, &ConfigChange::key);
  return changes;
}

Config reloaded(Config running, const Config& fresh) {
  for (const Option& option : all_options) {
    if (option.traits.takes_effect != TakesEffect::at_reload) continue;
    std::visit([&](auto member) { running.*member = fresh.*member; }, option.member);
  }
  return running;
}

Tags reloaded_tags(Tags now, const Tags& before, const Tags& fresh) {
  for (const auto& [key, value] : before) {
    const auto at = now.find(key);
    if (fresh.contains(key) || at == now.end()) continue;
    if (at->second == value) now.erase(at);
  }
  for (const auto& [key, value] : fresh) {
    const auto at = before.find(key);
    if (at == before.end() || at->second != value) now[key] = value;
  }
  return now;
}

}  // namespace starling::agent
