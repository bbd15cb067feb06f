// A minimal application event loop for journal tests and benchmarks. Runs posted functions in
// order.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>

#include "core/base/time.h"

namespace starling::test {

class ApplicationLoop {
 public:
  // The posting function for JournalThread. Thread-safe.
  std::function<void(std::function<void()>)> handle() {
    return [this](std::function<void()> what) {
      {
        const std::lock_guard lock(mutex_);
        waiting_.push_back(std::move(what));
      }
      changed_.notify_one();
    };
  }
  // Runs one posted function, waiting up to `at_most`. Returns false on timeout.
  bool run_once(Duration at_most) {
    std::function<void()> next;
    {
      std::unique_lock lock(mutex_);
      if (!changed_.wait_for(lock, at_most, [this] { return !waiting_.empty(); })) return false;
      next = std::move(waiting_.front());
      waiting_.pop_front();
    }
    next();
    return true;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> waiting_;
};

}  // namespace starling::test
