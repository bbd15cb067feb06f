// Resolves join targets on background threads, so that a slow name server blocks nothing else.
//
// Owned by the agent. Call resolve() on the control thread, which also receives the results: in
// request order with one thread, in completion order with several. Threads start on demand, up to
// `at_once`. A lookup and its thread are abandoned when the Resolver is destroyed or after
// `time_max`, because the C library waits forever for a name server that accepts a connection and
// never responds. At most 64 threads are abandoned; beyond that, slow lookups are awaited.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/dns/addresses.h"
#include "agent/loop/event_loop.h"

namespace starling::agent {

class Resolver {
 public:
  using Answer = std::expected<JoinTarget, std::string>;

  // Called on the background threads.
  using LookUp = std::function<Answer(const std::string& text, std::uint16_t default_port)>;

  explicit Resolver(EventLoop& loop, std::size_t at_once = 1, LookUp look_up = resolve_join_target,
                    Duration time_max = std::chrono::minutes(1));
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // `on_answer` is called later, never from within this call.
  void resolve(std::string text, std::uint16_t default_port,
               std::function<void(const Answer&)> on_answer);

 private:
  struct Shared;
  static void work(const std::shared_ptr<Shared>& shared);
  // This and the next function require the lock. Starts another thread if one is needed.
  void start_thread();
  // Fails the newest job because no thread could be started. The next job tries again.
  void fail_newest_job(const std::string& why);
  void abandon_timed_out();

  EventLoop& loop_;
  const Duration time_max_;
  EventLoop::TimerId timer_ = 0;
  std::shared_ptr<Shared> shared_;
};

}  // namespace starling::agent
