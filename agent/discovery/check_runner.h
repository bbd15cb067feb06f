// CheckRunner: repeats health checks on a worker thread, and reports each result.
//
// The thread starts with the first check. Owned by LocalServices; control thread only.
#pragma once

#include <map>
#include <memory>

#include "agent/discovery/check_probe.h"
#include "io/thread/thread.h"

namespace starling::agent {

class CheckRunner {
 public:
  using Id = std::uint64_t;  // never 0

  // `loop` must outlive the runner.
  explicit CheckRunner(EventLoop& loop) : loop_(loop) {}
  ~CheckRunner();
  CheckRunner(const CheckRunner&) = delete;
  CheckRunner& operator=(const CheckRunner&) = delete;

  // Runs an HTTP, TCP or command check now, and again one interval after each result. The loop
  // calls `on_answer` until stop(). Returns 0 if the thread cannot start.
  Id start(const CheckSpec& check, CheckProbe::Done on_answer);
  // Ignores an unknown id.
  void stop(Id id);

 private:
  bool start_worker();
  void ask(Id id, Duration interval);

  EventLoop& loop_;
  Id last_id_ = 0;
  // The worker's callbacks hold a weak pointer.
  const std::shared_ptr<std::map<Id, CheckProbe::Done>> receivers_ =
      std::make_shared<std::map<Id, CheckProbe::Done>>();
  EventLoop worker_loop_;            // worker thread only, except post()
  std::map<Id, CheckProbe> probes_;  // worker thread only
  io::Thread worker_;
};

}  // namespace starling::agent
