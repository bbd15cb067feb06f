// A simulated subscriber to total order, modeled on agent/cluster/total_order.cc.
//
// It receives sequenced events by gossip, fetches missing ones from the sequencer, and resumes at
// its saved position after a restart. It reports all deliveries and gaps to an OrderChecker.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "order/fetch_scheduler.h"
#include "order/holdback_queue.h"
#include "order/token.h"
#include "sim/order_checker.h"

namespace starling::sim {

class Subscriber final : private order::HoldbackQueue::Reader {
 public:
  // `hasty` injects a bug for tests of the checker: the subscriber treats the events that a fetch
  // response omits as lost, even if they belong to an earlier response that has not arrived.
  Subscriber(std::string name, order::TokenKeys& keys, OrderChecker& checker, bool hasty = false)
      : name_(std::move(name)), keys_(&keys), checker_(&checker), hasty_(hasty) {}

  // Starts or restarts the subscriber.
  void start(Hlc clock) {
    if (holdback_) checker_->restarted(name_);
    order::HoldbackQueue::Reader& reader = *this;
    holdback_.emplace(order::HoldbackLimits{}, reader);
    holdback_->joined(clock);
    fetches_ = {};
    for (const auto& [topic, hlc] : saved_) holdback_->resume(topic, hlc);
  }
  // Call when the member finds its first peer, some time after start().
  void joined(Hlc clock) { holdback_->joined(clock); }
  // Saves the current positions for the next restart.
  void save() { saved_ = holdback_->positions(); }

  void take(Instant now, Hlc clock, const order::StampedEvent& event) {
    const auto stamp = decode_stamp(event.stamp);
    if (!stamp) return;
    // The token may have been made with a key that has been removed.
    if (!keys_->check(*stamp, event.name, event.payload))
      return holdback_->hint_head(stamp->topic, stamp->hlc);
    holdback_->take(
        now, clock,
        {.raw_stamp = event.stamp, .stamp = *stamp, .name = event.name, .payload = event.payload});
  }
  void take(Instant now, Hlc clock, const order::Events& response) {
    if (!fetches_.is_open(response.topic)) return;
    if (response.events.empty())
      holdback_->begins(now, clock, response.topic, response.after, response.last);
    const Hlc lost_until = order::FetchScheduler::lost_until(response, holdback_->missing());
    for (const order::StampedEvent& event : response.events) take(now, clock, event);
    const auto has = [&](std::string_view topic, Hlc hlc) { return holdback_->has(topic, hlc); };
    if (!fetches_.counts(now, response, lost_until, has)) return;
    holdback_->lost(response.topic, hasty_ ? response.until : lost_until);
    holdback_->ends(response.topic, response.last);
    fetches_.answered(now, response);
  }
  void hint_head(std::string_view topic, Hlc hlc) { holdback_->hint_head(topic, hlc); }
  // Runs the timers and calls `send(attempt, request)` for each fetch that is due.
  template <class Send>
  void poll(Instant now, Hlc clock, Send&& send) {
    holdback_->poll(now, clock);
    const auto ask = [&](const order::HoldbackQueue::Missing& missing, std::uint32_t attempt) {
      send(attempt, order::FetchRequest{.topic = missing.topic, .hlc = missing.after});
    };
    fetches_.poll(now, holdback_->missing(), ask);
  }
  // Rechecks all topics. Call when a sequencer returns, since the newest events may have been
  // missed.
  void recheck() {
    for (const auto& [topic, last] : holdback_->positions()) holdback_->recheck(topic);
  }

  // Returns the number of gaps after the first event. Earlier gaps do not count, because a new
  // member reports old events that arrive late as a gap.
  std::size_t holes() const { return holes_; }
  const order::HoldbackQueue& holdback() const { return *holdback_; }
  Instant next_due() const { return std::min(holdback_->next_due(), fetches_.next_due()); }
  bool waits() const { return !holdback_->missing().empty(); }

 private:
  void on_event(const order::OrderedEvent& event) override {
    if (first_ == Hlc{}) first_ = event.stamp.hlc;
    checker_->ordered({.member = name_,
                       .topic = std::string(event.stamp.topic),
                       .id = to_number(event.stamp.hlc),
                       .sender = std::string(event.stamp.sender),
                       .payload = std::string(as_text(event.payload))});
  }
  void on_gap(const order::Gap& gap) override {
    if (gap.before > first_) ++holes_;
    checker_->gap({.member = name_,
                   .topic = std::string(gap.topic),
                   .after = to_number(gap.after),
                   .before = to_number(gap.before)});
  }

  std::string name_;
  order::TokenKeys* keys_;
  OrderChecker* checker_;
  bool hasty_;
  Hlc first_{};
  std::size_t holes_ = 0;
  std::optional<order::HoldbackQueue> holdback_;
  order::FetchScheduler fetches_;
  std::vector<std::pair<std::string, Hlc>> saved_;
};

}  // namespace starling::sim
