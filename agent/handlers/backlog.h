// Backlog: the account of the bytes that wait for one consumer, which is an RPC connection, an HTTP
// stream or a handler. BacklogPool: the memory bound that all of them share.
//
// The agent never waits for a consumer. A backlog that has reached its limit refuses events until
// half of it has drained, and its owner then reports a gap. If the pool is full, the largest
// backlogs are evicted for one of less than half their size (push-out; Thareja, Agrawala 1984), so
// that slow consumers cannot take the space of the others.
//
// A backlog can also ask the senders to slow down; see Engine::set_consumer_lag(). Once it has
// overflowed, it does not ask again until it has caught up. Control thread only.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "agent/base/log/log.h"
#include "agent/handlers/event.h"

namespace starling::agent {

class Backlog;

class BacklogPool {
 public:
  // `on_lag` is called with true while any backlog asks the senders to slow down. The pool must
  // outlive its backlogs.
  BacklogPool(Log& log, std::size_t bytes_max, std::function<void(bool)> on_lag)
      : log_(log), bytes_max_(bytes_max), on_lag_(std::move(on_lag)) {}
  BacklogPool(const BacklogPool&) = delete;
  BacklogPool& operator=(const BacklogPool&) = delete;

  std::size_t bytes() const { return bytes_; }
  bool full() const { return bytes_ >= bytes_max_; }
  bool lags() const { return lagging_ > 0; }
  // Counts the events and log lines that RPC and HTTP clients did not receive.
  std::uint64_t missed_by_clients = 0;

 private:
  friend class Backlog;

  Log& log_;
  const std::size_t bytes_max_;
  const std::function<void(bool)> on_lag_;
  std::set<Backlog*> backlogs_;
  std::size_t bytes_ = 0, lagging_ = 0;
};

class Backlog {
 public:
  // A backlog lags from this size on, and has caught up at half of it.
  static constexpr std::size_t lag_bytes = 512U << 10;

  // `name` identifies the consumer in the log. `evict` must discard the backlog and call resize(),
  // and must not destroy a backlog. The limit is at most a quarter of the pool.
  Backlog(BacklogPool& pool, std::string name, std::function<void()> evict,
          std::size_t limit_bytes = SIZE_MAX);
  ~Backlog();
  Backlog(const Backlog&) = delete;
  Backlog& operator=(const Backlog&) = delete;

  std::size_t bytes() const { return bytes_; }
  void set_limit(std::size_t bytes) { limit_bytes_ = std::min(bytes, pool_.bytes_max_ / 4); }
  bool is_filling() const { return bytes_ > limit_bytes_ / 4; }
  // Call after each change of the consumer's buffer.
  void resize(std::size_t bytes) {
    pool_.bytes_ += bytes - bytes_;
    bytes_ = bytes;
    if (state_ != State::current && state_ != State::refusing && bytes <= lag_bytes / 2)
      set_state(State::current);
  }
  // Returns true if an event of about `bytes` may be added; it may exceed the limit. After a
  // refusal, the owner counts the event, and calls recovers() at once and after each resize().
  bool admits(std::size_t bytes) {
    if (state_ != State::refusing && bytes_ < limit_bytes_ && has_space(bytes)) return true;
    refuse();
    return false;
  }
  // The same for a record whose loss would end the connection. Refused events leave space for it.
  bool admits_essential(std::size_t bytes);
  // Returns true if the backlog admits events again. The owner must then add its gaps.
  bool recovers();
  // Call after adding a live event, for a consumer that may slow the senders down.
  void report_lag() {
    if (bytes_ >= lag_bytes && state_ == State::current) set_state(State::lagging);
  }

 private:
  enum class State : std::uint8_t { current, lagging, refusing, catching_up };
  bool has_space(std::size_t bytes) {
    return pool_.bytes_ + bytes <= pool_.bytes_max_ || make_space(bytes);
  }
  bool make_space(std::size_t bytes);
  void refuse();
  void set_state(State state);

  BacklogPool& pool_;
  const std::string name_;
  const std::function<void()> evict_;
  std::size_t limit_bytes_;
  std::size_t bytes_ = 0, recovery_bytes_ = 0;
  State state_ = State::current;
};

// The events that one consumer has missed, and that no gap has reported yet.
class MissedCounts {
 public:
  // Counts an event, or the events of a gap.
  void add(const HandlerEvent& event);
  // Calls report(HandlerEvent) with one gap for each kind of missed event, and starts again.
  void take(const std::function<void(HandlerEvent)>& report);

 private:
  std::array<std::uint64_t, 3> counts_{};  // by HandlerEvent::Kind: member, user and query
  bool any_sender_ = false;                // a gap of unknown size, which no count can include
};

}  // namespace starling::agent
