// Decides when a member fetches missing total order events from a sequencer.
//
// The first request for a topic waits 100 ms, because gossip may still deliver the events. Retries
// back off exponentially up to 3 s and carry an attempt number, so that another sequencer can be
// tried. A response may span several messages; the follow-up request is sent once they stop
// arriving. Holds one entry per topic with missing events. Used by the hold-back queue's thread.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/time.h"
#include "order/holdback_queue.h"
#include "order/messages.h"

namespace starling::order {

class FetchScheduler {
 public:
  // `missing` is the current HoldbackQueue::missing(). Calls `send(missing_topic, attempt)` for
  // each topic whose request is due.
  template <class Send>
  void poll(Instant now, const std::vector<HoldbackQueue::Missing>& missing, Send&& send) {
    std::erase_if(open_, [&](const auto& fetch) {
      return !std::ranges::binary_search(missing, fetch.first, {}, &HoldbackQueue::Missing::topic);
    });
    for (const HoldbackQueue::Missing& lack : missing) {
      Fetch& fetch = open_.try_emplace(lack.topic, now + first_wait).first->second;
      if (fetch.next > now) continue;
      fetch.wait = std::min(2 * fetch.wait, longest_wait);
      fetch.next = now + fetch.wait;
      fetch.reached = lack.after == clock_request_hlc ? Hlc{} : lack.after;
      if (std::exchange(fetch.answered, false) && fetch.attempts > 0) --fetch.attempts;
      send(lack, fetch.attempts++);
    }
  }

  // Whether a fetch is in progress. Ignore responses otherwise.
  bool is_open(std::string_view topic) const { return open_.contains(topic); }
  // Returns the id up to which events that this response omits are lost. Returns 0 if that is
  // unknown, because earlier messages of the response may still arrive.
  static Hlc lost_until(const Events& answer, const std::vector<HoldbackQueue::Missing>& missing) {
    const auto lack = std::ranges::find(missing, answer.topic, &HoldbackQueue::Missing::topic);
    if (lack == missing.end() || lack->after == clock_request_hlc) return Hlc{};
    return answer.after <= lack->after ? answer.until : Hlc{};
  }
  // Call after passing a response's events to the queue. Returns whether to also apply the
  // response's range and head (`until` and `last`).
  //
  // If `has` is false for an event, the queue rejected it for an outdated token or for lack of
  // space. Applying the range would report that event as lost, so the result is false. After 30 s
  // of such responses it is true, because this member then presumably has the wrong keys.
  //
  // `lost_until` is the result of lost_until(). If it is 0, the message may not include the first
  // missing event, so it cannot show that the rejections have ended.
  template <class Has>
  bool counts(Instant now, const Events& answer, Hlc lost_until, Has&& has) {
    const auto fetch = open_.find(answer.topic);
    if (fetch == open_.end()) return true;  // no further events are missing
    Instant& refused = fetch->second.refused;
    if (lost_until == Hlc{} && refused != Instant::max()) return false;
    for (const StampedEvent& event : answer.events) {
      const auto stamp = decode_stamp(event.stamp);
      if (stamp && has(answer.topic, stamp->hlc)) continue;
      refused = std::min(refused, now);
      return now - refused >= refusing_max;
    }
    refused = Instant::max();
    return true;
  }
  // Records a response. If more events exist, the next request goes to the same sequencer.
  void answered(Instant now, const Events& answer) {
    const auto open = open_.find(answer.topic);
    if (open == open_.end() || answer.last <= answer.until) return;
    Fetch& fetch = open->second;
    if (answer.until <= fetch.reached) return;  // duplicate response
    fetch.reached = answer.until;
    fetch.next = now + between_messages;
    fetch.wait = first_wait;
    fetch.answered = true;
  }

  // Instant::max() if no request is pending.
  Instant next_due() const {
    Instant due = Instant::max();
    for (const auto& [topic, fetch] : open_) due = std::min(due, fetch.next);
    return due;
  }

 private:
  static constexpr Duration first_wait = std::chrono::milliseconds(100);
  static constexpr Duration longest_wait = std::chrono::seconds(3);
  static constexpr Duration between_messages = std::chrono::milliseconds(5);
  static constexpr Duration refusing_max = std::chrono::seconds(30);
  struct Fetch {
    explicit Fetch(Instant at) : next(at) {}
    Instant next;
    Duration wait = first_wait;
    std::uint32_t attempts = 0;
    bool answered = false;  // the last attempt got a response
    Hlc reached{};          // highest id requested or received
    // start of the run of responses with rejected events; max: none
    Instant refused = Instant::max();
  };
  std::map<std::string, Fetch, std::less<>> open_;  // by topic
};

}  // namespace starling::order
