// Converts SIGINT and SIGTERM into a readable file descriptor, for commands that run until
// interrupted.
//
// While an InterruptDescriptor exists, the first signal makes the descriptor readable instead of
// terminating the program. A second signal terminates the program as usual, even if the command is
// blocked, for example on terminal output. At most one instance may exist at a time. It must be
// created and used on the thread that runs the command.
#pragma once

#include <chrono>
#include <csignal>

#include "io/file.h"

namespace starling::agent::cli {

class InterruptDescriptor {
 public:
  InterruptDescriptor();
  ~InterruptDescriptor();
  InterruptDescriptor(const InterruptDescriptor&) = delete;
  InterruptDescriptor& operator=(const InterruptDescriptor&) = delete;
  int descriptor() const { return event_fd_.descriptor(); }
  // Waits for an interrupt, up to the timeout. Returns true if one was received.
  bool wait(std::chrono::milliseconds timeout) const;
  bool interrupted() const { return wait(std::chrono::milliseconds(0)); }

 private:
  io::File event_fd_;
  struct sigaction previous_sigint_ = {};
  struct sigaction previous_sigterm_ = {};
  sigset_t previous_mask_{};
};

}  // namespace starling::agent::cli
