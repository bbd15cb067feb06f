// Ordering: ordered events, as this agent publishes and tells them. docs/guides/ordered-events.md
// is for users.
//
// Between the engine, which carries events with their stamps, and the machines that put them into
// their places (order/holdback_queue.h, order/stamper.h). Owned by the agent, control thread only.
// What was told lately is kept for clients that were away: at most `log_bytes_max` of it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>

#include "agent/cluster/backend.h"
#include "agent/cluster/engine_runner.h"
#include "agent/config/config.h"
#include "agent/log/log.h"
#include "order/holdback_queue.h"
#include "order/stamper.h"

namespace starling::agent {

// Microseconds since 1970, as marks are.
Hlc wall_clock();

class Ordering : private order::HoldbackQueue::Reader {
 public:
  static constexpr std::size_t log_bytes_max = 4u << 20;

  // All outlive it. `sink`: user events and gaps, each in its place.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    std::function<void(HandlerEvent event)> sink;
  };
  // `salt`: random, see order::HybridClock.
  Ordering(Parts parts, std::uint16_t salt);
  ~Ordering() override;

  // The agent has company for the first time: what was sent before is not expected.
  void joined();
  void publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done);
  // A user event with a stamp. False: nobody can read that, so it is an ordinary event.
  bool take(const events::User& event);

  // What somebody else sees to, in total order.
  struct TotalSide {
    // Whether a stamp's token is right.
    std::function<bool(const Stamp& stamp, std::string_view name, Bytes payload)> check;
    // Something is missing.
    std::function<void()> on_missing;
    // It is told now. Whether it was told early.
    std::function<bool(const Stamp& stamp)> settle;
    // The member that orders a topic; empty: nobody does.
    std::function<std::string_view(std::string_view topic)> sequencer_of;
  };
  void set_total_side(TotalSide side) { total_ = std::move(side); }
  Hlc next_mark(const std::string& topic) { return stamper_.mark(topic, wall_clock(), holdback_); }
  std::vector<order::HoldbackQueue::Missing> missing() const { return holdback_.missing(); }
  std::vector<std::pair<std::string, Hlc>> positions() const { return holdback_.positions(); }
  std::vector<std::pair<std::string, Hlc>> heads() const { return holdback_.heads(); }
  bool has(std::string_view topic, Hlc mark) const { return holdback_.has(topic, mark); }
  bool delivered(std::string_view topic, std::string_view sender, Hlc submitted) const {
    return holdback_.delivered(topic, sender, submitted);
  }
  // Events of this topic need a sequencer's token here.
  bool only_verified(std::string_view topic) const;
  // What is tentative or void.
  void deliver_optimistic(const HandlerEvent& event) { parts_.sink(event); }
  // What the sequencer says of a topic: all that it keeps up to `until` has come, and `last` is the
  // newest one.
  void caught_up(std::string_view topic, Hlc until, Hlc last);
  // Why an event cannot be sent; empty: it can.
  std::string too_large(const PublishRequest& request) const;
  void resume(std::string_view topic, Hlc last) {
    holdback_.resume(topic, last);
    resumed_[std::string(topic)] = to_number(last);
  }
  // Something of the topic may have passed us by: its sequencer is to be asked.
  void doubt(std::string_view topic) { holdback_.doubt(topic); }
  // See order::Inbox.
  void heard_of(std::string_view topic, Hlc mark) { holdback_.heard_of(topic, mark); }
  void begins(std::string_view topic, Hlc there, Hlc last);
  // In order of its sender, because no sequencer has answered.
  void publish_unordered(Hlc mark, const PublishRequest& request, StopRule gossip,
                         Backend::PublishDone done);

  std::vector<HandlerEvent> lately(const FollowRequest& request) const;
  // A section for each topic. The error names a topic that nothing waits in.
  void topics(const TopicsRequest& request, Backend::ExplainDone done);

 private:
  // `chain`: the order under which the outbox keeps its chain.
  void send(const Stamp& stamp, Order chain, const PublishRequest& request, StopRule gossip,
            Backend::PublishDone done);
  // Logs it if this causal stamp could not name all that was seen.
  void warn_of_clocks(const Stamp& stamp) const;
  bool acceptable(const Stamp& stamp, const events::User& event);

  void on_event(const order::OrderedEvent& event) override;
  void on_gap(const order::Gap& gap) override;
  void tell(HandlerEvent event);
  void arm();

  const Parts parts_;
  order::HoldbackQueue holdback_;
  order::Stamper stamper_;
  TotalSide total_;
  EventLoop::TimerId timer_ = 0;
  std::deque<HandlerEvent> told_;
  std::size_t told_bytes_ = 0;
  // What was told up to here is no longer in the log; and what was told before the agent started,
  // but for topics in total order that went on where they were.
  std::uint64_t forgotten_ = 0;
  const std::uint64_t started_ = to_number(wall_clock());
  std::map<std::string, std::uint64_t, std::less<>> resumed_;
};

}  // namespace starling::agent
