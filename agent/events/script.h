// Runs scripts side by side on one loop: feeds them, reads what they say, tells how they ended.
//
// protocol/serf section 16.4; how each is started says shell.h. A script belongs to the user. It is
// ended only at a time limit that was asked for. It has ended when its shell has: what it leaves
// running is not waited for, but its output is read on and thrown away, since it would die of a
// closed pipe. Once the runner goes, scripts that still run are left alone in the same way, if
// the limits do not say otherwise.
//
// Owned by EventHandlers; everything is called on the thread of the loop. Bounds: the last
// `output_bytes_max` bytes of output are kept; `left_max` outputs are read on here, older ones by a
// process of their own.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "agent/loop/event_loop.h"

namespace starling::agent {

struct Script {
  std::string command;
  std::vector<std::string>
      environment;  // NAME=VALUE, all of it; of a repeated name the last counts
  std::string input;
};

struct ScriptLimits {
  Duration slow_after = std::chrono::seconds(1);
  Duration time_limit{};  // zero: none
  // A script that still runs is killed when its runner goes, which waits up to 100 ms for each.
  bool ends_with_runner = false;
  // Between SIGTERM and SIGKILL to the process group, and from there to no more waiting.
  Duration term_grace = std::chrono::seconds(2);
  // What a script has left running may still add to its output for so long.
  Duration linger = std::chrono::milliseconds(250);
  std::size_t output_bytes_max = 8192;
  std::size_t left_max = 64;
};

struct ScriptResult {
  enum class End : std::uint8_t {
    exited,       // status: the exit status
    signalled,    // status: the signal
    timed_out,    // ended by us at the time limit
    not_started,  // status: the errno
  };
  End end = End::not_started;
  int status = 0;
  std::string output;              // standard output and error together, the last part
  std::uint64_t output_bytes = 0;  // how much there was
  Duration elapsed{};

  bool succeeded() const { return end == End::exited && status == 0; }
};
// "exit status 3", "signal: killed", as Go words it; for the other ends a sentence of our own.
std::string to_text(const ScriptResult& result);

class ScriptRunner {
 public:
  // Each is called at most once, by the loop, never within run(). Only on_end must be there.
  struct Callbacks {
    std::function<void()> on_slow;  // it has run for longer than `slow_after`
    std::function<void()> on_fed;   // it has all of its input, or does not want it
    std::function<void(ScriptResult)> on_end;
  };

  ScriptRunner(EventLoop& loop, const ScriptLimits& limits);
  ~ScriptRunner();
  ScriptRunner(const ScriptRunner&) = delete;
  ScriptRunner& operator=(const ScriptRunner&) = delete;

  void run(Script script, Callbacks callbacks);

  // From now on ends every child of this process that nobody waits for, so that none stays as a
  // zombie: the duty of process 1, to whom orphans are given. Those of other runners are left.
  void adopt_orphans();

 private:
  class Run;
  void forget(const Run& run);
  void make_space_for_left();
  void reap_orphans();

  EventLoop& loop_;
  const ScriptLimits limits_;
  std::list<std::unique_ptr<Run>> runs_;  // oldest first
  EventLoop::TimerId orphans_timer_ = 0;
};

}  // namespace starling::agent
