// LocalLog: the recent deliveries of one member that are in no sequencer's log. These are FIFO,
// causal and time order events, their gaps, and tentative and void events.
//
// A total order event can have a copy here: a tentative one, or a FIFO one after its publisher has
// given up on the sequencer. The log remembers copies for a minute. It drops a copy that arrives
// after the sequenced event, and voids a tentative event that is not sequenced in that time.
// Single-threaded.
#pragma once

#include "node/order/earlier_topics.h"
#include "node/order/state.h"
#include "node/order/topic_marks.h"

namespace starling::order {

inline constexpr Duration optimistic_time_max = std::chrono::minutes(1);

// A delivery that owns its data.
struct LocalEvent {
  // Copies the views of `source` to `memory`, except for a payload that `owner` keeps valid.
  explicit LocalEvent(const Delivery& source,
                      std::pmr::memory_resource* memory = std::pmr::new_delete_resource(),
                      std::shared_ptr<const void> owner = {});
  LocalEvent(const LocalEvent&) = delete;
  LocalEvent& operator=(const LocalEvent&) = delete;
  std::size_t bytes() const {
    return sizeof(LocalEvent) + storage.size() + owned_bytes +
           (lost_topics ? lost_topics->size() * sizeof(TopicHash) : 0);
  }
  // Returns true if a subscription to `topic` receives this delivery; see Subscription::topic.
  bool concerns(std::string_view topic) const;

  std::pmr::string storage;
  const std::shared_ptr<const void> payload_owner;
  const std::size_t owned_bytes;
  Delivery delivery;
  std::uint64_t arrival = 0;  // set by LocalLog
  std::uint64_t run = 0;      // of the sender
  bool confirmed = false;     // a tentative event that has been sequenced since
  LostTopics lost_topics;     // for a gap
};
using LocalEventPtr = std::shared_ptr<LocalEvent>;

class LocalLog {
 public:
  static constexpr std::size_t copies_max = 65'536;

  // `state` must outlive this object.
  explicit LocalLog(OrderState& state);

  // Appends an event, unless it is denied or a needless copy, or its topic accepts only sequenced
  // events.
  void append(LocalEventPtr event);
  // Voids the tentative event with this run and timestamp.
  void withdraw(std::uint64_t run, std::uint64_t timestamp);
  // Records that an entry with a copy timestamp was sequenced. Returns true if its FIFO copy has
  // been delivered.
  bool settle(const BatchEntry& entry);
  // Voids the tentative events that have expired. Returns when to call it again.
  Instant expire_copies();
  // Drops the oldest entries beyond OrderOptions::retention_bytes.
  void trim();

  // Entries are numbered from 0, and those from begin() to before end() are retained.
  std::uint64_t begin() const { return begin_; }
  std::uint64_t end() const { return begin_ + entries_.size(); }
  const LocalEventPtr& at(std::uint64_t index) const { return entries_[index - begin_]; }
  // Returns true if an entry from `index` on that matches the subscription's topic may be dropped.
  bool has_dropped(std::uint64_t index, std::string_view topic) const {
    return dropped_.of_subscription(topic) > index;
  }
  // Returns true if the log has had an event of the subscription's topic, or a gap that names it,
  // from `index` on.
  bool has_had(std::uint64_t index, std::string_view topic) const {
    return had_.of_subscription(topic) > index;
  }

  EarlierTopics earlier;  // includes those of the earlier runs of a resumed member

 private:
  using CopyKey = std::pair<std::uint64_t, std::uint64_t>;  // run and timestamp
  struct Copy {
    LocalEventPtr tentative = {};  // set while it is neither confirmed nor void
    bool sequenced = false, fell_back = false;
  };
  Copy& copy_for(CopyKey key);
  LocalEventPtr take_tentative(Copy& copy);
  void void_tentative(Copy& copy);
  void mark(TopicHash topic, std::uint64_t timestamp);
  void push(LocalEventPtr event);

  OrderState& state_;
  std::pmr::deque<LocalEventPtr> entries_{&state_.memory};
  std::uint64_t begin_ = 0;
  std::size_t bytes_ = 0, tentative_bytes_ = 0;
  TopicMarks dropped_, had_;

  std::pmr::map<CopyKey, Copy> copies_{&state_.memory};
  std::pmr::deque<std::pair<Instant, CopyKey>> expiries_{&state_.memory};
};

}  // namespace starling::order
