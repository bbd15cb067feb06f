// Sends one sender's share of a benchmark load from inside the agent.
//
// Stops at the schedule's deadline at the latest. Shared by BenchParticipant and the pending
// commands, which may complete after the run has ended. Control thread only.
#pragma once

#include <memory>
#include <string>

#include "agent/bench/schedule.h"
#include "agent/cluster/engine_runner.h"
#include "io/file.h"

namespace starling::agent {

class BenchGenerator : public std::enable_shared_from_this<BenchGenerator> {
 public:
  // Bounds on the events that wait for the engine. One event may exceed the bytes.
  static constexpr std::uint64_t pending_max = 1'024;
  static constexpr std::uint64_t pending_bytes_max = 1U << 20;

  // Must be created by std::make_shared. If no timer can be created, all events count as refused.
  BenchGenerator(EngineRunner& engine, const BenchSchedule& schedule);
  ~BenchGenerator() { stop(); }
  BenchGenerator(const BenchGenerator&) = delete;
  BenchGenerator& operator=(const BenchGenerator&) = delete;

  // Sends no further events. Pending ones still complete.
  void stop();
  // Returns true while events remain to be sent or completed.
  bool sending() const { return timer_.open() || pending() > 0; }
  std::uint64_t accepted() const { return accepted_; }
  std::uint64_t refused() const { return refused_; }

 private:
  std::uint64_t pending() const { return sent_ - accepted_ - refused_; }
  void send_due();
  void send_next();
  void wake_at(Instant due);

  EngineRunner& engine_;
  EventLoop& loop_;
  const BenchSchedule schedule_;
  const std::uint64_t window_;
  std::string payload_;
  // A timerfd. The loop's timers are up to a millisecond late, which would count as latency.
  io::File timer_;
  bool window_full_ = false;
  std::uint64_t sent_ = 0, accepted_ = 0, refused_ = 0;
};

}  // namespace starling::agent
