// Archive: the marked events that a sequencer still knows, by topic and by who had submitted them.
//
// It answers three questions. What follows this mark in that topic? Which mark has this submission
// got, should it come again? And may this one be new, or was it marked so long ago that it is
// forgotten? For the last one a single number is enough: senders mark by their clocks, so whoever
// is unknown here must give greater marks than all that are forgotten. A sender whose clock runs
// ahead must not shut out the others, so no mark counts for more than what the sequencer made of
// it.
//
// It consists of batches as they lie in the journal, the newest up to a number of bytes, and is
// built from them anew after a start. A batch:
//
//   version u8   1
//   settled u64  that number, for all batches before this one; 0: it is the first of all
//   heads        TopicHead items up to a zero byte: now and then, how far each topic had come.
//                Without them a quiet topic would be forgotten with its last event
//   events       StampedEvent items without tokens: keys change, so tokens are made when an event
//                is given out
//
// Owned by a sequencer, used by its thread.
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
  Hlc submitted{}, mark{}, before{};
  bool coalesce = false;
};

class Archive {
 public:
  struct Options {
    std::size_t bytes_max = 64u << 20;  // with what it takes to find events
    // Beyond it the quietest is forgotten: its next event counts as its first.
    std::uint32_t topics_max = 4'096;
  };
  struct Topic {
    Hlc last{};                                // greater than its last event where others knew more
    std::deque<const SequencedEvent*> events;  // by mark
  };

  explicit Archive(const Options& options) : options_(options) {}
  Archive(const Archive&) = delete;
  Archive& operator=(const Archive&) = delete;

  // Takes in the next batch. False: this is none, and nothing has changed.
  bool add(Journal::Content content);
  void clear();
  // Others have delivered events of this topic up to here. False: that was known.
  bool level(std::string_view topic, Hlc last);

  // The greatest mark of all.
  Hlc last() const { return last_; }
  const Topic* topic(std::string_view name) const;
  const std::map<std::string, Topic, std::less<>>& topics() const { return topics_; }
  // nullptr: not known (any more).
  const SequencedEvent* find(std::string_view topic, std::string_view sender, Hlc submitted) const;
  // The greatest mark that this sender gave to an event that is kept; 0: there is none.
  Hlc last_submitted(std::string_view topic, std::string_view sender) const;
  // Of a sender that is not known here only greater marks are new.
  Hlc forgotten() const { return batches_.empty() ? Hlc{} : batches_.front().settled; }
  // Calls `visit` for all events with marks after `after` and up to `until`, in their order.
  template <class Visit>
  void visit(Hlc after, Hlc until, Visit&& visit) const {
    const auto begins_later = [](Hlc mark, const Held& batch) { return mark < batch.last(); };
    for (auto batch = std::upper_bound(batches_.begin(), batches_.end(), after, begins_later);
         batch != batches_.end() && batch->first() <= until; ++batch) {
      for (const SequencedEvent& event : batch->events) {
        if (event.mark > after && event.mark <= until) visit(event);
      }
    }
  }

  // From here on the journal must keep its batches.
  Hlc needed() const { return heads_at_; }
  // Begins the next batch.
  void begin_batch(Writer& out) const;

 private:
  struct Held {
    Journal::Content content;
    Hlc settled{};                       // for all batches before
    std::vector<SequencedEvent> events;  // views of the content; never empty
    Hlc first() const { return events.front().mark; }
    Hlc last() const { return events.back().mark; }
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
  Hlc settled_{};           // for all batches so far
  Hlc heads_at_{};          // the batch with the last heads
  bool heads_due_ = false;  // others knew more
};

}  // namespace starling::order
