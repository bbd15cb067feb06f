// Jobs that are done one after another, each perhaps over many turns of the loop.
//
// Whoever is told of a job's end may add the next one at once, and a job may end while it is being
// begun: the queue is in order before anybody is called, and a job never begins inside the end of
// another or the beginning of one. Owned by whoever does the jobs; one thread.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "wire/base/check.h"

namespace starling::agent {

template <class Job>
class SerialQueue {
 public:
  // `begin` starts a job that has become current(); somebody calls end() then, at once or later.
  explicit SerialQueue(std::function<void(Job&)> begin) : begin_(std::move(begin)) {}
  SerialQueue(const SerialQueue&) = delete;
  SerialQueue& operator=(const SerialQueue&) = delete;

  // Begins it within this call if nothing else is being done.
  void add(Job job) {
    waiting_.push_back(std::move(job));
    go_on();
  }

  bool busy() const { return current_.has_value(); }
  // The job that is being done; wants busy(). The reference is good until end().
  Job& current() {
    CHECK(busy());
    return *current_;
  }
  // The current one among them.
  std::size_t size() const { return waiting_.size() + (busy() ? 1 : 0); }

  // The current job is done: tell(Job&) tells whoever wanted it, and the next one begins.
  template <class Tell>
  void end(Tell&& tell) {
    Job job = std::move(current());
    current_.reset();
    const bool outermost = !std::exchange(changing_, true);
    tell(job);
    if (!outermost) return;
    changing_ = false;
    go_on();
  }

 private:
  void go_on() {
    if (std::exchange(changing_, true)) return;  // whoever is further out goes on
    while (!current_ && !waiting_.empty()) {
      current_.emplace(std::move(waiting_.front()));
      waiting_.pop_front();
      begin_(*current_);
    }
    changing_ = false;
  }

  std::function<void(Job&)> begin_;
  std::optional<Job> current_;
  std::deque<Job> waiting_;
  bool changing_ = false;  // a job is being begun or ended further out
};

}  // namespace starling::agent
