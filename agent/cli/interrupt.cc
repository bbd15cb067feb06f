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

// State of the signal handler. The single InterruptDescriptor writes it, either on the thread that
// receives the signal or before another thread can receive one.
std::atomic<int> bell_of_handler = -1;
std::atomic<bool> has_rung = false;

void on_interrupt(int signal) {
  const int errno_before = errno;
  if (has_rung.exchange(true)) {
    std::signal(signal, SIG_DFL);
    raise(signal);  // delivered when this handler returns
  }
  const std::uint64_t one = 1;
  static_cast<void>(!write(bell_of_handler, &one, sizeof one));
  errno = errno_before;
}

}  // namespace

InterruptDescriptor::InterruptDescriptor() : bell_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  has_rung = false;
  bell_of_handler = bell_.descriptor();
  struct sigaction action {};
  action.sa_handler = on_interrupt;
  action.sa_flags = SA_RESTART;  // lets a write in progress complete
  sigaction(SIGINT, &action, &interrupt_before_);
  sigaction(SIGTERM, &action, &terminate_before_);
  // The parent process may have blocked these signals.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_UNBLOCK, &signals, &blocked_before_);
}

bool InterruptDescriptor::wait(std::chrono::milliseconds most) const {
  pollfd watched{.fd = descriptor(), .events = POLLIN, .revents = 0};
  const auto bounded = std::clamp<std::int64_t>(most.count(), 0, 24 * 3600 * 1000);
  // The signal itself also ends poll(), with EINTR.
  if (poll(&watched, 1, static_cast<int>(bounded)) < 0) return poll(&watched, 1, 0) == 1;
  return watched.revents != 0;
}

InterruptDescriptor::~InterruptDescriptor() {
  pthread_sigmask(SIG_SETMASK, &blocked_before_, nullptr);
  sigaction(SIGINT, &interrupt_before_, nullptr);
  sigaction(SIGTERM, &terminate_before_, nullptr);
  bell_of_handler = -1;
}

}  // namespace starling::agent::cli
