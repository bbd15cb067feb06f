// HoldbackQueue: puts the events of sender logs into FIFO, causal or time order.
//
// The engine delivers each sender's events in order. A causal event also names the events that its
// sender had delivered and that no other named event follows (Birman, Schiper and Stephenson 1991,
// with direct dependencies only). It waits for them, and so do its sender's later FIFO and causal
// events. A time order event waits for a fixed time, and is then delivered after all held events
// with lower timestamps.
//
// A gap waits until its sender has named the topics of the missing events (topic_history.h).
// Without a response, it concerns all topics.
//
// No event is dropped: when a wait ends early, an event that should have preceded is delivered
// later and marked as late. Sans-I/O and single-threaded.
#pragma once

#include <set>
#include <tuple>
#include "node/order/local_log.h"

namespace starling::order {

class HoldbackQueue {
 public:
  static constexpr std::size_t runs_max = 16'384;
  static constexpr std::size_t dependencies_max = 2'048;  // fit in the engine's limit on stamps

  // Both references must outlive this object.
  HoldbackQueue(OrderState& state, LocalLog& log);

  // Call at the first join. The engine delivers no earlier events, so none is awaited.
  void on_join() { joined_at_ = std::max(started_at_, state_.host.joined_at(state_.now.at)); }
  // Takes a FIFO, causal or time order event.
  void add(const Stamp& stamp, const events::User& event);
  void add_gap(const events::Gap& gap);
  void on_topics(const TopicsResponse& response);
  // Delivers the events that need not wait any longer. Returns when to call it again.
  Instant poll();
  std::size_t size() const { return held_count_; }

  // See Ordering::accepted(), release_held() and take_changes().
  std::uint64_t accepted() const { return accepted_; }
  std::uint64_t passed() const;
  void release() { released_ = true; }
  std::vector<SavedOrder::Run> take_changes();
  // Returns SavedOrder::late_below, in microseconds of the hybrid logical clock.
  auto late_below() const { return std::pair(after_missing_, last_causal_); }

  // Returns a new timestamp of the hybrid logical clock (Kulkarni et al. 2014). It exceeds those of
  // all received events, unless the wall clocks differ by more than ten seconds.
  std::uint64_t next_timestamp();
  // Returns the encoded dependencies of the next causal event, which must be sent.
  std::pmr::string take_dependencies();

 private:
  struct Held {
    LocalEventPtr event;
    std::uint64_t number = 0;  // 0 for a gap
    Instant received_at{};
    Instant sent_at{};  // much earlier if this member catches up
    std::pmr::vector<Dependency> dependencies = {};
    std::uint64_t arrival = 0;  // see accepted()
    std::size_t satisfied = 0;  // the leading dependencies that need no further check
    std::optional<TopicsRequest> request = {};  // for a gap, until its sender responds
    Instant request_at{};
    Endpoint request_to = {};  // see events::Gap::Origin::at
    std::uint64_t sender = 0;
    std::size_t bytes() const { return event->bytes() + dependencies.size() * sizeof(Dependency); }
  };
  struct Run {
    std::uint64_t delivered = 0;    // events up to this number are delivered or missed
    std::uint64_t skipped = 0;      // events up to this number are no longer awaited
    std::uint64_t lost_before = 0;  // Loss::events at its last event
    Instant used_at{};
  };
  // The sum of the gaps in a sender's logs, and the time of the last.
  struct Loss {
    std::uint64_t sender = 0;
    std::uint64_t events = 0;
    Instant at{};
  };
  void note_loss(const Held& gap);
  bool is_lost(const Dependency& dependency, const Run& run, Instant sent_before) const;
  Run& run_for(std::uint64_t id);
  Instant wait_for_dependencies(Held& held);
  Instant wait_for_topics(Held& held);
  void deliver(const Held& held);
  void pass_earlier(const Held& held);
  void raise_timestamp(std::uint64_t& highest, const Held& held) const;
  void skip_early(const Held& held, const Dependency& dependency);
  Instant drain(std::pmr::deque<Held>& queue);
  void hold(std::uint64_t sender, Held held);
  Instant release_by_time();
  bool is_full() const { return released_ || held_bytes_ > state_.options.retention_bytes; }
  bool postpones(const LocalEvent& event);
  void forget_future();
  void note_change(std::uint64_t run);

  OrderState& state_;
  LocalLog& log_;
  const Instant started_at_;
  Instant joined_at_;
  std::uint64_t timestamp_ = 0;
  // The causes of a missing event are unknown, but have lower timestamps than the events that
  // follow it. These are the highest timestamps of such a follower, and of a causal event.
  std::uint64_t after_missing_ = 0, last_causal_ = 0;
  std::uint64_t accepted_ = 0;
  bool released_ = false;
  bool postponed_ = false, resumes_ = false;  // postpones() was true in this poll; in the last one
  // The runs that take_changes() reports, and those that it has reported and not as forgotten.
  std::set<std::uint64_t> changed_, saved_;
  std::size_t held_bytes_ = 0, held_count_ = 0;

  std::pmr::map<std::uint64_t, std::pmr::deque<Held>> queues_{
      &state_.memory};  // by sender; none is empty
  std::map<std::uint64_t, Run> runs_;
  std::map<RunSender, Loss> losses_;  // at most runs_max
  // By run, the newest delivered event that no other one follows, and when it was sent.
  std::pmr::map<std::uint64_t, std::pair<std::uint64_t, Instant>> frontier_{&state_.memory};

  using TimeKey = std::pair<std::uint64_t, std::uint64_t>;  // timestamp and run
  std::pmr::multimap<TimeKey, LocalEventPtr> by_time_{&state_.memory};
  std::pmr::deque<std::tuple<Instant, TimeKey, std::uint64_t>> time_due_{
      &state_.memory};  // and the arrival
  TopicMarks released_timestamps_;
};

}  // namespace starling::order
