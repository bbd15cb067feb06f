// Thread: a move-only thread that is joined on destruction. If the thread cannot be created,
// start() returns an error, whereas std::thread would throw. This lets a node keep running when the
// system is out of threads.
//
// The functions of one Thread object must not be called concurrently.
#pragma once

#include <pthread.h>

#include <expected>
#include <functional>
#include <string>

namespace starling::io {

class Thread {
 public:
  // Runs `body` on a new thread, which owns and destroys it. On failure, `body` is not called, and
  // the error gives the cause: "create thread: resource temporarily unavailable".
  static std::expected<Thread, std::string> start(std::function<void()> body);
  // Like start(), with all signals blocked on the new thread.
  static std::expected<Thread, std::string> start_without_signals(std::function<void()> body);

  // Creates an object without a thread.
  Thread() = default;
  // Calls join().
  ~Thread() { join(); }
  // Moving leaves `other` without a thread. Assignment first joins the current thread.
  Thread(Thread&& other) noexcept;
  Thread& operator=(Thread&& other) noexcept;

  // Returns true until join() or detach() is called, even if the body has already returned.
  bool running() const { return running_; }
  // Blocks until the body returns. Returns immediately if running() is false. Must not be called
  // by the thread itself.
  void join();
  // Lets the thread run on without this object. Does nothing if running() is false.
  void detach();
  // Returns the pthread handle, which is valid only while running() is true.
  pthread_t handle() const { return thread_; }

 private:
  pthread_t thread_{};
  bool running_ = false;
};

}  // namespace starling::io
