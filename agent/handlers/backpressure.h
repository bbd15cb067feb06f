// Backpressure from the clients that stream user events to the engine's sender logs.
//
// Each RPC connection and each HTTP stream has a Consumer, which accounts for its output buffer. A
// consumer whose buffer is full pauses the logs until half of the buffer is free. It becomes a slow
// consumer if it sends nothing for stall_time, or if it pauses the logs for more than half of the
// time while another consumer waits. The second rule takes at least 2 s. A slow consumer does not
// pause the logs for slow_time. When its buffer overflows, its owner counts the events and sends a
// gap record later.
//
// Owned by the agent's backend; control thread only. Must outlive its consumers.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"

namespace starling::agent {

class Backpressure {
 public:
  static constexpr std::size_t full_bytes = 512U << 10;
  // The buffer overflows at this size. The space above full_bytes takes the events that a pause
  // does not stop: gossiped, held-back and coalesced ones.
  static constexpr std::size_t overflow_bytes = 8U << 20;
  // Records above full_bytes do not count towards overflow_bytes. A further one is accepted while
  // they total less than this, which lets two streams of one connection receive the largest event.
  static constexpr std::size_t large_bytes_max = 24U << 20;
  static constexpr Duration stall_time = std::chrono::milliseconds(250);
  static constexpr Duration slow_time = std::chrono::seconds(30);

  class Consumer {
   public:
    // `name` identifies the client in the log.
    Consumer(Backpressure& owner, std::string name) : owner_(owner), name_(std::move(name)) {}
    ~Consumer();
    Consumer(const Consumer&) = delete;
    Consumer& operator=(const Consumer&) = delete;

    // Sets the size at which the buffer overflows: above full_bytes, and at most overflow_bytes.
    void set_limit(std::size_t bytes) { limit_ = bytes; }

    // In all functions, `buffered` is the number of bytes that the client has not yet been sent.
    bool overflows(std::size_t buffered) const { return buffered >= limit_ + large_bytes_; }
    // Returns true if a user event of about `bytes` may be added. After a refusal, all events are
    // refused until half of the buffer is free, so that gaps are few.
    bool admits(std::size_t buffered, std::size_t bytes) {
      dropping_ |= overflows(buffered) || (bytes > full_bytes && large_bytes_ >= large_bytes_max);
      return !dropping_;
    }
    // Records that a user event of `bytes` was added. `buffered` includes it. An event that is not
    // `live` is replayed: pausing the logs would not help its client.
    void added(std::size_t buffered, std::size_t bytes, bool live = true) {
      if (bytes > full_bytes) large_bytes_ += bytes;
      if (!live) return;
      if (!listed_ || (buffered >= full_bytes && !pauses_ && !slow_)) update(buffered);
    }
    // Counts a user event that admits() refused.
    void missed() {
      ++unreported_;
      ++owner_.missed_;
    }
    // Records that the client has accepted bytes. Returns true if the consumer admits events again
    // after a refusal. The caller must then add its gap records.
    bool sent(std::size_t buffered);

   private:
    friend class Backpressure;
    void update(std::size_t buffered);
    void report_missed();

    Backpressure& owner_;
    const std::string name_;
    std::size_t limit_ = overflow_bytes;
    std::size_t large_bytes_ = 0;
    std::uint64_t unreported_ = 0;
    bool listed_ = false;  // it has received a user event
    bool pauses_ = false, slow_ = false, dropping_ = false;
    unsigned idle_checks_ = 0;
    // The time for which it made others wait, less half of the elapsed time; at least zero.
    Duration debt_{};
    Instant slow_until_{};
  };

  // `pause` is called with true when the logs must pause, and with false when they may continue.
  Backpressure(EventLoop& loop, Log& log, std::function<void(bool)> pause)
      : loop_(loop), log_(log), pause_(std::move(pause)) {}
  ~Backpressure() { loop_.cancel(timer_); }
  Backpressure(const Backpressure&) = delete;
  Backpressure& operator=(const Backpressure&) = delete;

  // The number of user events that consumers did not receive because their buffers overflowed.
  std::uint64_t missed() const { return missed_; }

 private:
  void settle_debts();
  void apply();
  void check();

  EventLoop& loop_;
  Log& log_;
  const std::function<void(bool)> pause_;
  std::vector<Consumer*> consumers_;
  bool paused_ = false;
  Instant settled_at_{};
  EventLoop::TimerId timer_ = 0;
  std::uint64_t missed_ = 0;
};

}  // namespace starling::agent
