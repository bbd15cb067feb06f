// The agent's log: levels, buffering during startup, and the ring of recent lines for `monitor`.
//
// protocol/serf section 16.2. Lines are `YYYY/MM/DD HH:MM:SS [LEVEL] subsystem: text` in local
// time. Much of the text is untrusted, so control characters are escaped and continuation lines
// start with a tab to prevent forged lines. Nothing is printed until open_gate(), so a failed start
// prints no log. Every line, at any level, enters the ring and is passed to the listeners. Owned by
// the agent; control thread only. The ring and the startup buffer hold 512 lines each.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "agent/base/member_names.h"
#include "node/limits/table.h"
#include "node/member/log/level.h"
#include "node/member/log/limiter.h"

namespace starling::agent {

// Formats a log line with time and level.
std::string log_line(LogLevel level, std::string_view text);

struct LogLine {
  LogLevel level = LogLevel::info;
  std::string text;  // with time and level, without a newline

  // Returns `text` without the time and level.
  std::string_view message() const;
};

class Log {
 public:
  static constexpr std::size_t lines_max = 512;
  using Sink = std::function<void(std::string_view line)>;

  // `sink` prints the lines at or above `threshold`. It is not called before open_gate().
  Log(LogLevel threshold, Sink sink) : threshold_(threshold), sink_(std::move(sink)) {}

  void write(LogLevel level, std::string_view text);
  template <class... Arguments>
  void debug(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    write(LogLevel::debug, fmt::format(format, std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  void info(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    write(LogLevel::info, fmt::format(format, std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  void warn(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    write(LogLevel::warn, fmt::format(format, std::forward<Arguments>(arguments)...));
  }
  template <class... Arguments>
  void err(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
    write(LogLevel::err, fmt::format(format, std::forward<Arguments>(arguments)...));
  }

  // A rate-limited log handle. Discards the line if its kind has exceeded the limit.
  class Limited {
   public:
    explicit Limited(Log* log) : log_(log) {}
    // Returns false if the line is suppressed, so that the caller can skip expensive formatting.
    bool admitted() const { return log_ != nullptr; }
    void write(LogLevel level, std::string_view text) const {
      if (log_ != nullptr) log_->write(level, text);
    }
    template <class... Arguments>
    void debug(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
      if (log_ != nullptr) log_->debug(format, std::forward<Arguments>(arguments)...);
    }
    template <class... Arguments>
    void info(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
      if (log_ != nullptr) log_->info(format, std::forward<Arguments>(arguments)...);
    }
    template <class... Arguments>
    void warn(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
      if (log_ != nullptr) log_->warn(format, std::forward<Arguments>(arguments)...);
    }
    template <class... Arguments>
    void err(fmt::format_string<Arguments...> format, Arguments&&... arguments) const {
      if (log_ != nullptr) log_->err(format, std::forward<Arguments>(arguments)...);
    }

   private:
    Log* log_;  // null if the line is suppressed
  };
  // Use these for every line that a peer or client can trigger: refused() for rejected input and
  // errors, routine() for valid input. `kind` names the rate limit that the line counts against. It
  // must be a constant, never external text.
  Limited refused(std::string_view kind) { return limited(kind, LogLimiter::refused_lines_max); }
  Limited routine(std::string_view kind) { return limited(kind, LogLimiter::routine_lines_max); }
  Limited limited(std::string_view kind, unsigned lines_per_second);
  // Sets the rate limiter, which must stay valid while it is set. Without one, no line is
  // suppressed.
  void limit_by(LogLimiter* limiter) { limiter_ = limiter; }

  // Counts that the limit `name` of node/limits/table.cc was reached. `name` must be a
  // static string. LimitMonitor logs the warning, with the latest `detail` ("key=value" or empty).
  void count_limit(std::string_view name, std::string detail = {}, std::uint64_t times = 1);
  using LimitCount = node::LimitCount;
  const node::LimitCounts& limit_counts() const { return limit_counts_; }
  // Returns the total of count_limit() for `name`.
  LimitCount limit_count(std::string_view name) const;

  void open_gate();
  void set_threshold(LogLevel threshold) { threshold_ = threshold; }
  LogLevel threshold() const { return threshold_; }

  // The most recent lines, oldest first.
  const std::deque<LogLine>& ring() const { return ring_; }

  // `listener` receives every later line, at any level, until forget(). Lines that a listener logs
  // are dropped.
  using ListenerId = std::uint64_t;
  ListenerId listen(std::function<void(const LogLine&)> listener);
  void forget(ListenerId id) { listeners_.erase(id); }

 private:
  LogLimiter* limiter_ = nullptr;
  node::LimitCounts limit_counts_;
  LogLevel threshold_;
  Sink sink_;
  bool gate_open_ = false;
  bool writing_ = false;
  std::deque<LogLine> ring_;
  std::deque<LogLine> held_;
  ListenerId last_listener_ = 0;
  std::map<ListenerId, std::function<void(const LogLine&)>> listeners_;
};

}  // namespace starling::agent
