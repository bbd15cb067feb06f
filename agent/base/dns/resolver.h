// Resolver: resolves join targets on background threads, so that a slow name server blocks nothing
// else.
//
// Owned by the agent. Call resolve() on the control thread, which also receives the results.
// Threads start on demand, up to `at_once`. Results arrive in request order with one thread, and in
// completion order with several.
//
// The C library waits forever for a name server that accepts a connection and never responds. A
// lookup and its thread are therefore abandoned after `time_max`, or when the Resolver is
// destroyed. While 64 abandoned threads are still running, further lookups do not time out.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/base/dns/addresses.h"
#include "agent/base/event_loop.h"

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
  // Starts another thread if one is needed. The caller must hold the mutex in `shared_`.
  void start_thread();
  // Fails the newest job because no thread could be started. The next resolve() tries to start one
  // again. The caller must hold the mutex in `shared_`.
  void fail_newest_job(const std::string& why);
  void abandon_timed_out();

  EventLoop& loop_;
  const Duration time_max_;
  EventLoop::TimerId timer_ = 0;
  std::shared_ptr<Shared> shared_;
};

}  // namespace starling::agent
