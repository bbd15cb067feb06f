// TopicHistory: where the FIFO, causal and time order events of each topic are in this member's own
// log. A peer that has lost a part of that log learns from it which consumers need a gap.
//
// The history is bounded, so it can report a topic too many, but never too few. Single-threaded.
#pragma once

#include <map>

#include "node/order/topic_marks.h"

namespace starling::order {

class TopicHistory {
 public:
  // A further topic restarts the history. A further range merges the topic's two closest ones.
  static constexpr std::size_t topics_max = 4'096, ranges_max = 16;
  // The events from `first` to before `end`, numbered like events::Done::event.
  struct Range {
    std::uint64_t first = 0, end = 0;
  };

  // Records an event, which must follow all earlier ones.
  void add(TopicHash topic, std::uint64_t event);
  // Returns the topics with an event in `events`, or nullopt if the history begins later.
  LostTopics topics_in(Range events) const;
  // Follows the last recorded event.
  std::uint64_t end() const { return end_; }

 private:
  std::map<TopicHash, std::vector<Range>> ranges_;
  std::uint64_t begin_ = 0, end_ = 0;
};

}  // namespace starling::order
