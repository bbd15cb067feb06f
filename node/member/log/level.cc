#include "node/member/log/level.h"

#include <algorithm>

#include "node/member/base/go_text.h"

namespace starling::member {

std::optional<LogLevel> log_level_from(std::string_view text) {
  const auto at = std::ranges::find(log_level_names, to_upper(text));
  if (at == log_level_names.end()) return std::nullopt;
  return static_cast<LogLevel>(at - log_level_names.begin());
}

}  // namespace starling::member
