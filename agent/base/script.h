// Runs scripts concurrently on one loop: passes their input, reads their output, reports their
// exit.
//
// See protocol/serf section 16.4; shell.h starts the processes. A script is terminated only at a
// configured time limit. It counts as finished when its shell exits. The runner does not wait for
// background processes, but reads and discards their output, because a closed pipe would kill them.
// Scripts that are running when the runner is destroyed keep running, with their output discarded,
// unless `kill_with_runner` is set.
//
// Owned by EventHandlers; loop thread only. Keeps the last `output_bytes_max` bytes of output.
// Drains up to `detached_max` background pipes itself and hands older ones to a separate process.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "agent/base/event_loop.h"
#include "agent/base/shell.h"

namespace starling::agent {

struct Script {
  std::string command;
  std::vector<std::string>
      environment;  // the complete environment as NAME=VALUE; the last duplicate wins
  std::string input;
  ErrorOutput error_output = ErrorOutput::combined;
  std::vector<std::string> arguments = {};  // if set, a program that runs instead of the shell
};

struct ScriptLimits {
  Duration slow_after = std::chrono::seconds(1);
  Duration time_limit{};  // zero: none
  // Kill running scripts when the runner is destroyed, waiting up to 100 ms for each.
  bool kill_with_runner = false;
  // Delay from SIGTERM to SIGKILL of the process group, and from SIGKILL to giving up.
  Duration term_grace = std::chrono::seconds(2);
  // Time after the shell's exit during which output of background processes is still collected.
  Duration linger = std::chrono::milliseconds(250);
  std::size_t output_bytes_max = 8192;
  std::size_t detached_max = 64;
};

struct ScriptResult {
  enum class End : std::uint8_t {
    exited,       // status: the exit status
    signalled,    // status: the signal
    timed_out,    // terminated by the runner at the time limit
    not_started,  // status: the errno
  };
  End end = End::not_started;
  int status = 0;
  std::string output;              // the tail of standard output and error, combined
  std::uint64_t output_bytes = 0;  // total size of the output
  Duration elapsed{};
  // With ErrorOutput::separate, the last 512 bytes of standard error, which `output` then omits.
  std::string errors = {};

  bool succeeded() const { return end == End::exited && status == 0; }
};
// Returns Go's wording, such as "exit status 3" or "signal: killed". For timed_out and not_started,
// the wording is starling's own.
std::string to_text(const ScriptResult& result);

class ScriptRunner {
 public:
  // The loop calls each at most once, never from within run(). Only on_end is required.
  struct Callbacks {
    std::function<void()> on_slow;   // the script exceeded `slow_after`
    std::function<void()> on_start;  // during run(); the script has its input, or has failed
    std::function<void(ScriptResult)> on_end;
  };

  ScriptRunner(EventLoop& loop, const ScriptLimits& limits);
  ~ScriptRunner();
  ScriptRunner(const ScriptRunner&) = delete;
  ScriptRunner& operator=(const ScriptRunner&) = delete;

  void run(Script script, Callbacks callbacks);

  // Starts reaping child processes that no runner waits for, so that none remains a zombie. This is
  // the duty of PID 1, which inherits orphans.
  void adopt_orphans();

 private:
  class Run;
  void forget(const Run& run);
  void limit_detached();
  void reap_orphans();

  EventLoop& loop_;
  const ScriptLimits limits_;
  std::list<std::unique_ptr<Run>> runs_;  // oldest first
  EventLoop::TimerId orphans_timer_ = 0;
};

}  // namespace starling::agent
