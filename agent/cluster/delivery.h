// Publishes and delivers ordered events. See docs/guides/ordered-events.md.
//
// The engine gossips each event with its stamp (ordering metadata). This class connects the engine
// to the state machines that create stamps (order/stamper.h) and put events in order
// (order/holdback_queue.h). Up to `log_bytes_max` of recently delivered events are retained for
// clients that reconnect. Owned by the agent; control thread only.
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

// The current time in microseconds since 1970, the unit of HLC timestamps.
Hlc wall_clock();

class Ordering : private order::HoldbackQueue::Reader {
 public:
  static constexpr std::size_t log_bytes_max = 4u << 20;

  // All references must outlive this object. `sink` receives user events and gaps in order.
  struct Parts {
    const Config& config;
    EngineRunner& engine;
    Log& log;
    std::function<void(HandlerEvent event)> sink;
  };
  // `salt` is a random number that keeps a restarted agent from reusing timestamps; see
  // order::HybridClock.
  Ordering(Parts parts, std::uint16_t salt);
  ~Ordering() override;

  // Call when the agent sees its first peer. The agent does not wait for events sent before then.
  void joined();
  void publish(const PublishRequest& request, StopRule gossip, Backend::PublishDone done);
  // Handles a stamped user event. Returns false if the stamp cannot be decoded; the event is then a
  // plain user event.
  bool take(const events::User& event);

  // Hooks into TotalOrder.
  struct TotalOrderHooks {
    // Returns whether the stamp's token, the proof that a sequencer ordered the event, is valid.
    std::function<bool(const Stamp& stamp, std::string_view name, Bytes payload)> check;
    // Called when events are missing.
    std::function<void()> on_missing;
    // Called when an event is delivered. Returns whether it was delivered earlier as tentative.
    std::function<bool(const Stamp& stamp)> settle;
    // Returns the name of the topic's sequencer, or empty if there is none.
    std::function<std::string_view(std::string_view topic)> sequencer_of;
  };
  void set_total_order_hooks(TotalOrderHooks side) { total_ = std::move(side); }
  Hlc next_hlc(const std::string& topic) {
    return stamper_.next_hlc(topic, wall_clock(), holdback_);
  }
  std::vector<order::HoldbackQueue::Missing> missing() const { return holdback_.missing(); }
  std::vector<std::pair<std::string, Hlc>> positions() const { return holdback_.positions(); }
  std::vector<std::pair<std::string, Hlc>> heads() const { return holdback_.heads(); }
  bool has(std::string_view topic, Hlc hlc) const { return holdback_.has(topic, hlc); }
  bool delivered(std::string_view topic, std::string_view sender, Hlc submitted) const {
    return holdback_.delivered(topic, sender, submitted);
  }
  // Returns whether the topic is in `order_verified`, so that it accepts only sequenced events.
  bool only_verified(std::string_view topic) const;
  // Delivers a tentative or void event.
  void deliver_optimistic(const HandlerEvent& event) { parts_.sink(event); }
  // Applies the sequencer's response to a fetch of missing events. Events up to `until` that have
  // not been received are lost, because the sequencer no longer has them. `last` is the id of the
  // topic's newest event.
  void caught_up(std::string_view topic, Hlc until, Hlc last);
  // Returns an error if the event exceeds the size limit, otherwise an empty string.
  std::string too_large(const PublishRequest& request) const;
  void resume(std::string_view topic, Hlc last) {
    holdback_.resume(topic, last);
    resumed_[std::string(topic)] = to_number(last);
  }
  // Schedules a fetch from the topic's sequencer, because events may have been missed.
  void recheck(std::string_view topic) { holdback_.recheck(topic); }
  // The next two forward to the order::HoldbackQueue methods of the same name.
  void hint_head(std::string_view topic, Hlc hlc) { holdback_.hint_head(topic, hlc); }
  void begins(std::string_view topic, Hlc there, Hlc last);
  // Publishes a total order event in FIFO order instead, because no sequencer has responded.
  void publish_unordered(Hlc hlc, const PublishRequest& request, StopRule gossip,
                         Backend::PublishDone done);

  std::vector<HandlerEvent> lately(const FollowRequest& request) const;
  // Reports the state of each topic. If `request.skip` names a topic, that topic first stops
  // waiting for its missing events; the request fails if none are missing.
  void topics(const TopicsRequest& request, Backend::ExplainDone done);

 private:
  // Broadcasts the event. If that fails, its stamp is removed from the stamper's chain of events
  // for the order `chain`.
  void send(const Stamp& stamp, Order chain, const PublishRequest& request, StopRule gossip,
            Backend::PublishDone done);
  // Logs a warning if clock skew kept this causal stamp from naming all its dependencies.
  void warn_of_clock_skew(const Stamp& stamp) const;
  bool acceptable(const Stamp& stamp, const events::User& event);

  void on_event(const order::OrderedEvent& event) override;
  void on_gap(const order::Gap& gap) override;
  void deliver(HandlerEvent event);
  void arm();

  const Parts parts_;
  order::HoldbackQueue holdback_;
  order::Stamper stamper_;
  TotalOrderHooks total_;
  EventLoop::TimerId timer_ = 0;
  std::deque<HandlerEvent> delivered_log_;
  std::size_t delivered_log_bytes_ = 0;
  // `forgotten_` is the highest id evicted from `delivered_log_`. The log also begins only at
  // `started_`, or, for a total order topic in `resumed_`, at the id restored from the snapshot.
  std::uint64_t forgotten_ = 0;
  const std::uint64_t started_ = to_number(wall_clock());
  std::map<std::string, std::uint64_t, std::less<>> resumed_;
};

}  // namespace starling::agent
