// The control thread's event loop: file descriptors, timers, and calls from other threads.
//
// Owned by the agent. Only post() may be called from other threads. Callbacks run one at a time on
// the control thread, and may add or remove descriptors and timers, including their own. poll(2) is
// sufficient because there are at most a few hundred descriptors.
#pragma once

#include <poll.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "core/base/time.h"
#include "io/thread/doorbell.h"

namespace starling::agent {

class EventLoop {
 public:
  using Callback = std::function<void()>;
  using TimerId = std::uint64_t;  // 0 is never a valid id

  EventLoop();
  // Returns false if the wakeup descriptor could not be created. post() then has no effect.
  bool open() const { return bell_.open(); }
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Calls `on_ready` with the events from poll(2). POLLERR and POLLHUP are always reported.
  void watch(int descriptor, short events, std::function<void(short)> on_ready);
  void change(int descriptor, short events);
  void forget(int descriptor) { watched_.erase(descriptor); }

  TimerId at(Instant due, Callback callback);
  TimerId after(Duration delay, Callback callback) {
    return at(now() + delay, std::move(callback));
  }
  void cancel(TimerId timer);

  // Schedules `callback` on the control thread. Thread-safe.
  void post(Callback callback);

  // Runs until stop().
  void run();
  void stop() { stopped_ = true; }
  // Runs one iteration: waits for up to `at_most`, then runs the ready callbacks and due timers.
  void run_once(Duration at_most);

  static Instant now();

 private:
  struct Watched {
    short events = 0;
    std::uint64_t generation = 0;  // distinguishes a reused descriptor number from its previous use
    std::shared_ptr<std::function<void(short)>> on_ready;
  };
  void run_posted();
  void run_timers();

  std::map<int, Watched> watched_;
  std::uint64_t generation_ = 0;
  std::map<std::pair<Instant, TimerId>, Callback> timers_;
  std::map<TimerId, Instant> due_;
  TimerId last_timer_ = 0;
  bool stopped_ = false;

  io::Doorbell bell_;
  std::mutex posted_mutex_;
  std::vector<Callback> posted_;  // guarded by posted_mutex_
};

}  // namespace starling::agent
