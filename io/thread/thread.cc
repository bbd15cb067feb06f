#include "io/thread/thread.h"

#include <csignal>
#include <memory>
#include <utility>

#include "io/errno_text.h"

namespace starling::io {

namespace {

void* run_body(void* given) {
  const std::unique_ptr<std::function<void()>> body(static_cast<std::function<void()>*>(given));
  (*body)();
  return nullptr;
}

}  // namespace

std::expected<Thread, std::string> Thread::start(std::function<void()> body) {
  auto kept = std::make_unique<std::function<void()>>(std::move(body));
  Thread thread;
  if (const int error = ::pthread_create(&thread.thread_, nullptr, run_body, kept.get())) {
    return std::unexpected("create thread: " + errno_text(error));
  }
  static_cast<void>(kept.release());  // the new thread owns the body now
  thread.running_ = true;
  return thread;
}

Thread::Thread(Thread&& other) noexcept
    : thread_(other.thread_), running_(std::exchange(other.running_, false)) {}

Thread& Thread::operator=(Thread&& other) noexcept {
  if (this == &other) return *this;
  join();
  thread_ = other.thread_;
  running_ = std::exchange(other.running_, false);
  return *this;
}

void Thread::join() {
  if (std::exchange(running_, false)) ::pthread_join(thread_, nullptr);
}

void Thread::detach() {
  if (std::exchange(running_, false)) ::pthread_detach(thread_);
}

// A thread inherits its creator's signal mask.
std::expected<Thread, std::string> Thread::start_without_signals(std::function<void()> body) {
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  auto thread = start(std::move(body));
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

}  // namespace starling::io
