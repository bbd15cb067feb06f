#include "agent/base/signals.h"

#include <csignal>

#include <sys/signalfd.h>

namespace starling::agent {

Signals::Signals() {
  // An ignored SIGCHLD is inherited from the parent process, and would make the kernel discard the
  // exit status of event handlers.
  std::signal(SIGCHLD, SIG_DFL);
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);  // exceeding the file size limit becomes a write error
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGUSR1}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_SETMASK, &signals, nullptr);  // also clears the inherited mask
  file_ = io::File(signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
}

std::optional<int> Signals::take() {
  signalfd_siginfo info{};
  if (read(file_.descriptor(), &info, sizeof info) != sizeof info) return std::nullopt;
  return static_cast<int>(info.ssi_signo);
}

std::string_view signal_text(int signal) {
  switch (signal) {
    case SIGINT:
      return "interrupt";
    case SIGTERM:
      return "terminated";
    case SIGHUP:
      return "hangup";
    case SIGUSR1:
      return "user defined signal 1";
    default:
      return "signal";
  }
}

}  // namespace starling::agent
