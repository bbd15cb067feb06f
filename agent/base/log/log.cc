#include "agent/base/log/log.h"

#include <algorithm>
#include <ctime>

#include "agent/base/event_loop.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

std::string time_text() {
  const std::time_t now = std::time(nullptr);
  std::tm local{};
  localtime_r(&now, &local);
  return fmt::format("{:04}/{:02}/{:02} {:02}:{:02}:{:02}", local.tm_year + 1900, local.tm_mon + 1,
                     local.tm_mday, local.tm_hour, local.tm_min, local.tm_sec);
}

}  // namespace

std::string log_line(LogLevel level, std::string_view text) {
  const std::string_view name = log_level_names[static_cast<std::size_t>(level)];
  return fmt::format("{} [{}] {}", time_text(), name, printable_lines(text));
}

std::string_view LogLine::message() const {
  const std::size_t bracket = text.find("] ");
  return std::string_view(text).substr(bracket == std::string::npos ? 0 : bracket + 2);
}

void Log::write(LogLevel level, std::string_view text) {
  if (writing_) return;
  writing_ = true;
  if (text.ends_with('\n')) text.remove_suffix(1);  // the sink adds the newline
  LogLine line{level, log_line(level, text)};
  if (level >= threshold_ && gate_open_) {
    sink_(line.text);
  } else if (level >= threshold_) {
    if (held_.size() >= lines_max) held_.pop_front();
    held_.push_back(line);
  }
  for (const auto& [id, listener] : listeners_) listener(line);
  if (ring_.size() >= lines_max) ring_.pop_front();
  ring_.push_back(std::move(line));
  writing_ = false;
}

void Log::count_limit(std::string_view name, std::string detail, std::uint64_t times) {
  LimitCount& count = limit_counts_[name];
  count.times += times;
  count.detail = std::move(detail);
}

Log::LimitCount Log::limit_count(std::string_view name) const {
  const auto found = limit_counts_.find(name);
  return found == limit_counts_.end() ? LimitCount() : found->second;
}

Log::Limited Log::limited(std::string_view kind, unsigned lines_per_second) {
  // The layers below the agent report their limits in this way; see member::Logger.
  if (constexpr std::string_view prefix = "limit:"; kind.starts_with(prefix)) {
    count_limit(kind.substr(prefix.size()));
    return Limited(nullptr);
  }
  const bool may = limiter_ == nullptr || limiter_->admit(kind, EventLoop::now(), lines_per_second);
  return Limited(may ? this : nullptr);
}

void Log::open_gate() {
  gate_open_ = true;
  for (const LogLine& line : held_) sink_(line.text);
  held_.clear();
}

Log::ListenerId Log::listen(std::function<void(const LogLine&)> listener) {
  listeners_.emplace(++last_listener_, std::move(listener));
  return last_listener_;
}

}  // namespace starling::agent
