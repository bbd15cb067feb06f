// The sequencer's in-memory index of recent events, by topic and by submission.
//
// It serves fetches and deduplicates retried submissions. Retries of evicted events are recognized
// by a watermark: the highest submitted timestamp of any evicted event. Senders use HLC timestamps,
// so a submission from a sender without retained events is new only if it is above the watermark.
// An event raises the watermark at most to its assigned id, so that a sender with a fast clock
// cannot lock out others.
//
// Holds the newest journal batches up to a size limit, and is rebuilt from them at startup. A
// batch:
//
//   version u8   1
//   settled u64  the watermark of all earlier batches; 0 in the very first batch
//   heads        TopicHead items up to a zero byte. Written periodically, so that an idle topic
//                is not forgotten with its last event
//   events       StampedEvent items without tokens. Keys rotate, so tokens are created on sending
//
// Owned by a Sequencer and used by its thread.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "order/journal.h"
#include "order/messages.h"

namespace starling::order {

struct SequencedEvent {
  std::string_view topic, sender, name;
  Bytes payload;
  Hlc submitted{}, hlc{}, before{};
  bool coalesce = false;
};

class Archive {
 public:
  struct Options {
    std::size_t bytes_max = 64u << 20;  // including the indexes
    // At this limit, a new topic evicts the one that has been idle longest. The next event of an
    // evicted topic has no predecessor.
    std::uint32_t topics_max = 4'096;
  };
  struct Topic {
    Hlc last{};  // head; above the last event's id if a peer reported one
    std::deque<const SequencedEvent*> events;  // by id
  };

  explicit Archive(const Options& options) : options_(options) {}
  Archive(const Archive&) = delete;
  Archive& operator=(const Archive&) = delete;

  // Adds the next batch. Returns false, without changes, if it is malformed.
  bool add(Journal::Content content);
  void clear();
  // Raises a topic's head to what peers have delivered. Returns false if it was already that high.
  bool level(std::string_view topic, Hlc last);

  // The highest id in any topic.
  Hlc last() const { return last_; }
  const Topic* topic(std::string_view name) const;
  const std::map<std::string, Topic, std::less<>>& topics() const { return topics_; }
  // Returns nullptr if the submission is unknown or evicted.
  const SequencedEvent* find(std::string_view topic, std::string_view sender, Hlc submitted) const;
  // The sender's highest submitted timestamp among retained events, or 0.
  Hlc last_submitted(std::string_view topic, std::string_view sender) const;
  // Returns the watermark. A submission from a sender without retained events is new only if its
  // timestamp is higher.
  Hlc forgotten() const { return batches_.empty() ? Hlc{} : batches_.front().settled; }
  // Calls `visit` for the events with ids in (after, until], in order.
  template <class Visit>
  void visit(Hlc after, Hlc until, Visit&& visit) const {
    const auto begins_later = [](Hlc hlc, const Held& batch) { return hlc < batch.last(); };
    for (auto batch = std::upper_bound(batches_.begin(), batches_.end(), after, begins_later);
         batch != batches_.end() && batch->first() <= until; ++batch) {
      for (const SequencedEvent& event : batch->events) {
        if (event.hlc > after && event.hlc <= until) visit(event);
      }
    }
  }

  // The journal must retain batches from this id on.
  Hlc needed() const { return heads_at_; }
  // Writes the header of the next batch.
  void begin_batch(Writer& out) const;

 private:
  struct Held {
    Journal::Content content;
    Hlc settled{};                       // watermark of all earlier batches
    std::vector<SequencedEvent> events;  // views of the content; never empty
    Hlc first() const { return events.front().hlc; }
    Hlc last() const { return events.back().hlc; }
    std::size_t bytes() const;
  };
  using Submitted = std::tuple<std::string_view, std::string_view, Hlc>;
  struct BySubmission {
    using is_transparent = void;
    static Submitted key(const Submitted& key) { return key; }
    static Submitted key(const SequencedEvent* event) {
      return {event->topic, event->sender, event->submitted};
    }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return key(a) < key(b);
    }
  };

  Topic& topic_for(std::string_view name);
  void raise(std::string_view topic, Hlc last);
  void forget_oldest();

  Options options_;
  std::deque<Held> batches_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::set<const SequencedEvent*, BySubmission> submissions_;
  std::size_t bytes_ = 0;
  std::size_t bytes_since_heads_ = 0;
  Hlc last_{};
  Hlc settled_{};           // watermark of all batches so far
  Hlc heads_at_{};          // first id of the last batch that contains heads
  bool heads_due_ = false;  // peers reported higher heads, so the next batch must contain heads
};

}  // namespace starling::order
