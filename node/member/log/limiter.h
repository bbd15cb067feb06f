// LogLimiter: rate-limits the log lines that peers and clients can trigger. The caller labels each
// line with a `kind`. The limiter allows a fixed number of lines per second for each kind, and
// counts the lines that it suppresses.
//
// Owned by the Host; control thread only. Keeps one entry per kind, so kinds must be constants in
// the program, never external text.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>

#include "core/base/time.h"

namespace starling::member {

class LogLimiter {
 public:
  // Lines per second for rejected input: enough to identify the sender, and still readable.
  static constexpr unsigned refused_lines_max = 10;
  // Lines per second for valid input. A limit is needed because peers and clients can send at any
  // rate. It is high because such lines are frequent while a large cluster starts.
  static constexpr unsigned routine_lines_max = 1'000;

  // `on_suppressed` is called for the first suppressed line since the last report. It must schedule
  // report_suppressed() for about a second later.
  explicit LogLimiter(std::function<void()> on_suppressed = {})
      : on_suppressed_(std::move(on_suppressed)) {}

  // Returns true if the line may be written. `kind` must outlive the limiter.
  bool admit(std::string_view kind, Instant now, unsigned lines_per_second = refused_lines_max);
  // Reports, per kind, the number of lines suppressed since the last call.
  void report_suppressed(
      const std::function<void(std::string_view kind, std::uint64_t lines)>& report);

 private:
  struct Kind {
    Instant window_start;
    unsigned lines = 0;
    std::uint64_t suppressed = 0;
  };
  std::function<void()> on_suppressed_;
  bool report_pending_ = false;
  std::map<std::string_view, Kind> kinds_;
};

}  // namespace starling::member
