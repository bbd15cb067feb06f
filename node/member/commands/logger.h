// Formats the log lines of a Member and passes them to its Host. Control thread only.
#pragma once

#include "node/member/base/format.h"
#include "node/member/host.h"
#include "node/member/log/limiter.h"

namespace starling::member {

class Logger {
 public:
  // Discards all lines if `host` is null.
  explicit Logger(Host* host) : host_(host) {}

  // Return the logger for one line that a peer or client can trigger: refused() for rejected input
  // and errors, routine() for valid input. `kind` must be a static string. For the kind
  // "limit:NAME", the agent counts the row NAME of its limit table instead of logging the line.
  Logger refused(std::string_view kind) const {
    return limited(kind, LogLimiter::refused_lines_max);
  }
  Logger routine(std::string_view kind) const {
    return limited(kind, LogLimiter::routine_lines_max);
  }

  void debug(std::string_view pattern, const auto&... arguments) const {
    write(LogLevel::debug, pattern, {arguments...});
  }
  void info(std::string_view pattern, const auto&... arguments) const {
    write(LogLevel::info, pattern, {arguments...});
  }
  void warn(std::string_view pattern, const auto&... arguments) const {
    write(LogLevel::warn, pattern, {arguments...});
  }
  void err(std::string_view pattern, const auto&... arguments) const {
    write(LogLevel::err, pattern, {arguments...});
  }

 private:
  Logger limited(std::string_view kind, unsigned lines_per_second) const {
    return Logger(host_ != nullptr && host_->admit_log(kind, lines_per_second) ? host_ : nullptr);
  }
  // Inlining would repeat the string's cleanup at each of the many call sites.
  [[gnu::noinline]] void write(LogLevel level, std::string_view pattern,
                               FormatArguments arguments) const {
    if (host_ != nullptr) host_->log(level, format_list(pattern, arguments));
  }
  Host* host_;
};

}  // namespace starling::member
