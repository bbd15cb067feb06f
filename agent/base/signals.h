// Signals: delivers signals through a file descriptor (signalfd), so that the event loop can poll
// them.
//
// Blocks SIGINT, SIGTERM, SIGHUP and SIGUSR1 in the calling thread and in the threads that it
// starts later, so create this object before any other thread. Unblocks all other signals. Ignores
// SIGPIPE and SIGXFSZ. Restores the default action for SIGCHLD, in case the parent process ignored
// it. Owned by the agent.
#pragma once

#include <optional>
#include <string_view>

#include "io/file.h"

namespace starling::agent {

class Signals {
 public:
  Signals();
  int descriptor() const { return file_.descriptor(); }
  // Returns the next pending signal, or nullopt if there is none.
  std::optional<int> take();

 private:
  io::File file_;
};

// Returns Go's name for a signal: "interrupt", "terminated", "hangup".
std::string_view signal_text(int signal);

}  // namespace starling::agent
