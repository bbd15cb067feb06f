// Logs degraded paths and their recovery.
//
// An episode starts when a path becomes degraded, and ends when the path has stayed healthy for the
// recovery delay. Each episode logs a warning at its start, one more for each broken state
// (indirect, tcp-only or unreachable) that it reaches later, and an info line at its end. A path
// that alternates between states therefore logs at most five lines per episode. An episode ends
// without a line if the member fails or leaves, or if the engine stops reporting the path.
//
// Tracks at most DegradedPaths::paths_max episodes. Logs at most lines_per_second_max warnings and
// as many info lines per second.
// Owned by EventRouter; control thread only.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "core/api/events.h"

namespace starling::agent {

class PathLog {
 public:
  // Enough for the three paths of an agent to change at once.
  static constexpr unsigned lines_per_second_max = 3;

  // `loop` and `log` must outlive this object.
  PathLog(EventLoop& loop, Log& log, Duration recovery_delay = std::chrono::seconds(5))
      : loop_(loop), log_(log), recovery_delay_(recovery_delay) {}
  ~PathLog();
  PathLog(const PathLog&) = delete;
  PathLog& operator=(const PathLog&) = delete;

  // Handle the traces path_degraded and path_recovered.
  void on_degraded(const events::Trace& trace);
  void on_recovered(std::string_view member);
  // Ends the episode of `member`, if there is one, without a line.
  void forget(std::string_view member);

 private:
  struct Episode {
    unsigned states_logged = 0;    // one bit per PathState
    EventLoop::TimerId timer = 0;  // ends the episode
  };
  void write(const events::Trace& trace);

  EventLoop& loop_;
  Log& log_;
  const Duration recovery_delay_;
  std::map<std::string, Episode, std::less<>> episodes_;
  bool overflow_logged_ = false;  // since the last time that there was no episode
};

}  // namespace starling::agent
