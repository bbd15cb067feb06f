// EarlierTopics: the topics that had FIFO, causal or time order events before this member joined.
//
// No journal has those events, so a consumer that resumes here needs a gap. A new member pulls the
// set from several random peers, which pass on what they have pulled, so the set outlives a rolling
// replacement. It has the buckets of TopicMarks, and so can have a topic too many. Sans-I/O and
// single-threaded.
#pragma once

#include "node/order/state.h"

namespace starling::order {

class EarlierTopics {
 public:
  // `state` must outlive this object.
  explicit EarlierTopics(OrderState& state) : state_(state) {}

  // Records for later members that the topic had an event at `sent`. Instant::min() makes it an
  // earlier topic of this member too.
  void add(TopicHash topic, Instant sent);
  // An empty `topic` selects all topics, as in a Subscription.
  bool contains(std::string_view topic) const;
  // Returns the additions to SavedOrder::local_topics since the last call.
  std::vector<TopicHash> take_new() { return std::exchange(new_, {}); }

  void on_request(const ReplyTo& from, const EarlierTopicsRequest& request);
  void on_response(const ReplyTo& from, const EarlierTopicsResponse& response);
  // Sends a request if one is due, and returns when to call it again.
  Instant poll();

 private:
  std::string request_from(std::uint32_t bucket) const;

  OrderState& state_;
  std::map<std::size_t, Instant> first_sent_;  // by bucket
  std::vector<TopicHash> new_;
  bool has_any_ = false;
  std::optional<Instant> joined_at_;
  Instant ask_at_{};
  int pulls_ = 0;  // completed
};

}  // namespace starling::order
