#include "node/member/log/limiter.h"

#include <utility>

namespace starling::member {

bool LogLimiter::admit(std::string_view kind, Instant now, unsigned lines_per_second) {
  const auto [at, is_new] = kinds_.try_emplace(kind, Kind{.window_start = now});
  Kind& known = at->second;
  if (!is_new && now - known.window_start >= std::chrono::seconds(1)) {
    known.window_start = now;
    known.lines = 0;
  }
  if (known.lines < lines_per_second) {
    ++known.lines;
    return true;
  }
  ++known.suppressed;
  if (!std::exchange(report_pending_, true) && on_suppressed_) on_suppressed_();
  return false;
}

void LogLimiter::report_suppressed(
    const std::function<void(std::string_view kind, std::uint64_t lines)>& report) {
  report_pending_ = false;
  for (auto& [kind, known] : kinds_) {
    if (known.suppressed > 0) report(kind, std::exchange(known.suppressed, 0));
  }
}

}  // namespace starling::member
