// Sends one sender's share of a benchmark load from inside the agent.
//
// Stops at the schedule's deadline at the latest. Shared by BenchParticipant and the EventQueue,
// because events may complete after the run has ended. Control thread only.
#pragma once

#include <memory>
#include <string>

#include "agent/bench/schedule.h"
#include "agent/host/engine_runner.h"
#include "io/file.h"
#include "node/order/ordering.h"

namespace starling::agent {

class BenchGenerator final : public EventSender,
                             public order::OutcomeListener,
                             public std::enable_shared_from_this<BenchGenerator> {
 public:
  // Must be created by std::make_shared. If no timer can be created, all events count as refused.
  // So do ordered events without `ordering`.
  BenchGenerator(EngineRunner& engine, const BenchSchedule& schedule,
                 order::Ordering* ordering = nullptr);
  ~BenchGenerator() override { stop(); }
  BenchGenerator(const BenchGenerator&) = delete;
  BenchGenerator& operator=(const BenchGenerator&) = delete;

  // Sends no further events. Pending ones still complete.
  void stop();
  // Returns true while events remain to be sent or completed.
  bool sending() const { return timer_.open() || accepted_ + refused_ < sent_; }
  std::uint64_t accepted() const { return accepted_; }
  std::uint64_t refused() const { return refused_; }

 private:
  void on_done(const Error& error, std::string_view) override {
    ++(error.empty() ? accepted_ : refused_);
  }
  void on_space() override {
    awaits_space_ = false;
    send_due();
  }
  void on_outcome(std::uint64_t, const order::Outcome& outcome) override {
    ++(outcome.error.empty() ? accepted_ : refused_);
  }
  void send_due();
  // These send the events below `end`, as far as there is space.
  void submit(std::uint64_t end);
  void publish(std::uint64_t end);
  void wake_at(Instant due);

  EngineRunner& engine_;
  order::Ordering* const ordering_;
  EventLoop& loop_;
  const BenchSchedule schedule_;
  std::string payload_;
  // A timerfd. The loop's timers are up to a millisecond late, which would count as latency.
  io::File timer_;
  std::uint64_t sent_ = 0, accepted_ = 0, refused_ = 0;
  bool awaits_space_ = false;
};

}  // namespace starling::agent
