#include "agent/cli/interrupt.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

namespace starling::agent::cli {
namespace {

// State of the signal handler. The single InterruptDescriptor initializes it before installing the
// handler, so the handler sees it on whichever thread receives the signal.
std::atomic<int> handler_event_fd = -1;
std::atomic<bool> signal_received = false;

void on_interrupt(int signal) {
  const int saved_errno = errno;
  if (signal_received.exchange(true)) {
    std::signal(signal, SIG_DFL);
    raise(signal);  // delivered when this handler returns
  }
  const std::uint64_t one = 1;
  static_cast<void>(!write(handler_event_fd, &one, sizeof one));
  errno = saved_errno;
}

}  // namespace

InterruptDescriptor::InterruptDescriptor() : event_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  signal_received = false;
  handler_event_fd = event_fd_.descriptor();
  struct sigaction action {};
  action.sa_handler = on_interrupt;
  action.sa_flags = SA_RESTART;  // lets a write in progress complete
  sigaction(SIGINT, &action, &previous_sigint_);
  sigaction(SIGTERM, &action, &previous_sigterm_);
  // The parent process may have blocked these signals.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_UNBLOCK, &signals, &previous_mask_);
}

bool InterruptDescriptor::wait(std::chrono::milliseconds timeout) const {
  pollfd entry{.fd = descriptor(), .events = POLLIN, .revents = 0};
  const auto bounded = std::clamp<std::int64_t>(timeout.count(), 0, 24 * 3600 * 1000);
  // The signal itself also ends poll(), with EINTR.
  if (poll(&entry, 1, static_cast<int>(bounded)) < 0) return poll(&entry, 1, 0) == 1;
  return entry.revents != 0;
}

InterruptDescriptor::~InterruptDescriptor() {
  pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr);
  sigaction(SIGINT, &previous_sigint_, nullptr);
  sigaction(SIGTERM, &previous_sigterm_, nullptr);
  handler_event_fd = -1;
}

}  // namespace starling::agent::cli
