#include "agent/base/log/async_output.h"

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <mutex>
#include <system_error>
#include <utility>

#include <poll.h>
#include <unistd.h>

namespace starling::agent {
namespace {

// The size limit of one write(2). A write to a pipe or terminal blocks until it is complete. With
// larger writes, the destructor would see no progress and mistake a slow reader for a stalled one.
constexpr std::size_t write_bytes_max = 4096;

}  // namespace

struct AsyncOutput::Shared {
  int descriptor;
  Options options;

  std::mutex mutex;                    // guards everything below
  std::condition_variable changed;     // signals new output or shutdown
  std::condition_variable progressed;  // signals write progress
  std::string waiting;
  std::size_t being_written = 0;  // bytes that the thread has taken out of `waiting`
  std::uint64_t lost_lines = 0;   // lines dropped after the content of `waiting`
  bool ending = false;
  bool given_up = false;  // the destructor has stopped waiting

  bool idle() const { return waiting.empty() && being_written == 0 && lost_lines == 0; }
  void write_all(std::string_view text);
};

// Returns when all of `text` is written, or when the destructor has given up.
void AsyncOutput::Shared::write_all(std::string_view text) {
  while (!text.empty()) {
    const ssize_t count = write(descriptor, text.data(), std::min(text.size(), write_bytes_max));
    const int error = count < 0 ? errno : 0;
    if (error == EINTR) continue;
    if (error == EAGAIN) {  // another process has made the descriptor non-blocking
      const auto wait = std::chrono::ceil<std::chrono::milliseconds>(options.retry_interval);
      pollfd entry{.fd = descriptor, .events = POLLOUT, .revents = 0};
      poll(&entry, 1, static_cast<int>(wait.count()));
    }
    std::unique_lock lock(mutex);
    if (error != 0 && error != EAGAIN) {
      changed.wait_for(lock, options.retry_interval, [&] { return given_up; });
    }
    if (given_up) return;
    if (count <= 0) continue;
    text.remove_prefix(static_cast<std::size_t>(count));
    being_written = text.size();
    progressed.notify_all();
  }
}

void AsyncOutput::work(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  for (;;) {
    shared->changed.wait(lock, [&] { return shared->ending || !shared->idle(); });
    if (shared->idle() || shared->given_up) return;
    std::string text = std::exchange(shared->waiting, {});
    const std::uint64_t lost = std::exchange(shared->lost_lines, 0);
    if (lost > 0 && shared->options.loss_text) text += shared->options.loss_text(lost);
    shared->being_written = text.size();
    lock.unlock();
    shared->write_all(text);
    lock.lock();
  }
}

AsyncOutput::AsyncOutput(int descriptor, Options options) : shared_(std::make_shared<Shared>()) {
  shared_->descriptor = descriptor;
  shared_->options = std::move(options);
  // Block all signals in the background thread.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  try {
    writer_ = std::thread([shared = shared_] { work(shared); });
  } catch (const std::system_error&) {
    // sync() falls back to synchronous writes.
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

AsyncOutput::~AsyncOutput() {
  sync();
  if (!writer_.joinable()) return;
  std::unique_lock lock(shared_->mutex);
  shared_->ending = true;
  shared_->changed.notify_all();
  const auto left = [&] { return shared_->waiting.size() + shared_->being_written; };
  const auto end = std::chrono::steady_clock::now() + 10 * shared_->options.drain_timeout;
  for (std::size_t before = left(); !shared_->idle(); before = left()) {
    if (std::chrono::steady_clock::now() > end) break;
    const auto progress = [&] { return shared_->idle() || left() < before; };
    if (!shared_->progressed.wait_for(lock, shared_->options.drain_timeout, progress)) break;
  }
  const bool done = shared_->idle();
  shared_->given_up = !done;
  shared_->changed.notify_all();
  lock.unlock();
  if (done) {
    writer_.join();
  } else {
    writer_.detach();  // it may be blocked in write(2) forever
  }
}

std::streamsize AsyncOutput::xsputn(const char* text, std::streamsize bytes) {
  unflushed_.append(text, static_cast<std::size_t>(bytes));
  return bytes;
}

AsyncOutput::int_type AsyncOutput::overflow(int_type character) {
  if (!traits_type::eq_int_type(character, traits_type::eof())) {
    unflushed_ += traits_type::to_char_type(character);
  }
  return traits_type::not_eof(character);
}

int AsyncOutput::sync() {
  if (unflushed_.empty()) return 0;
  const std::string text = std::exchange(unflushed_, {});
  if (!writer_.joinable()) {
    static_cast<void>(!write(shared_->descriptor, text.data(), text.size()));
    return 0;
  }
  const std::lock_guard lock(shared_->mutex);
  const std::size_t waiting = shared_->waiting.size() + shared_->being_written;
  const bool full = waiting > 0 && waiting + text.size() > shared_->options.waiting_bytes_max;
  // After a drop, keep dropping until the background thread has taken `lost_lines`. The dropped
  // lines then form one gap, which one line reports.
  if (shared_->lost_lines > 0 || full) {
    shared_->lost_lines += static_cast<std::uint64_t>(std::ranges::count(text, '\n'));
  } else {
    shared_->waiting += text;
  }
  shared_->changed.notify_all();
  return 0;
}

}  // namespace starling::agent
