// Runs asynchronous jobs one at a time. A job may span many iterations of the event loop.
//
// The queue is reentrant: a completion callback may add a job, and a job may end inside `begin`.
// The queue updates its state before it runs a callback, and never starts a job from within `begin`
// or a completion callback. Owned by the object that runs the jobs. Not thread-safe.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "wire/base/check.h"

namespace starling::member {

template <class Job>
class SerialQueue {
 public:
  // The queue calls `begin` to start a job, which is then current(). The job must call end() when
  // it is done, either inside `begin` or later.
  explicit SerialQueue(std::function<void(Job&)> begin) : begin_(std::move(begin)) {}
  SerialQueue(const SerialQueue&) = delete;
  SerialQueue& operator=(const SerialQueue&) = delete;

  // Starts the job within this call if the queue is idle.
  void add(Job job) {
    waiting_.push_back(std::move(job));
    start_next();
  }

  bool busy() const { return current_.has_value(); }
  // Returns the running job. Requires busy(). The reference is valid until end().
  Job& current() {
    CHECK(busy());
    return *current_;
  }
  // Includes the running job.
  std::size_t size() const { return waiting_.size() + (busy() ? 1 : 0); }

  // Completes the running job: calls `on_done(Job&)`, then starts the next job.
  template <class OnDone>
  void end(OnDone&& on_done) {
    Job job = std::move(current());
    current_.reset();
    const bool outermost = !std::exchange(changing_, true);
    on_done(job);
    if (!outermost) return;
    changing_ = false;
    start_next();
  }

 private:
  void start_next() {
    if (std::exchange(changing_, true)) return;  // an outer call will start the next job
    while (!current_ && !waiting_.empty()) {
      current_.emplace(std::move(waiting_.front()));
      waiting_.pop_front();
      begin_(*current_);
    }
    changing_ = false;
  }

  std::function<void(Job&)> begin_;
  std::optional<Job> current_;
  std::list<Job> waiting_;
  bool changing_ = false;  // an outer call is starting or ending a job
};

}  // namespace starling::member
