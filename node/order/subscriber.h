// Subscriber: the implementation of Consumer.
//
// It has a position in the local log and in the log of each group that may have its topic. It
// advances in a group's log only to a batch that contains its position, so it can neither skip nor
// repeat an event. If the member lacks that batch, the subscriber fetches it from the leader, which
// alone decides that events are gone. Sans-I/O and single-threaded.
#pragma once

#include "node/order/client.h"
#include "node/order/local_log.h"

namespace starling::order {

class Subscriber;

// A member's subscribers and their fetches.
class Subscribers {
 public:
  // Both references must outlive this object, and it must outlive its subscribers.
  Subscribers(OrderState& state, LocalLog& log) : state_(state), log_(log) {}

  void on_frame(const ReplyTo& from, const Frame& frame);
  // Completes fetches, notifies the subscribers that may continue, and sends new fetches. Returns
  // when to call it again.
  Instant poll();
  // See Ordering::skip.
  bool skip(GroupId group);
  bool skip_unknown_groups(std::string_view topic);
  // Ends all reading of a group. Call before it is removed from OrderState::groups.
  void forget(GroupId group);
  // Records how far a named consumer has read the local log.
  void on_commit(std::string_view name, const Cursor& cursor);
  void add_status(OrderStatus& status) const;

 private:
  friend class Subscriber;
  // The response to a fetch.
  struct Unverified {
    GroupId group{};
    std::uint64_t fetch = 0, subscriber = 0;
    std::shared_ptr<const void> storage;
    Bytes body;
  };
  bool try_verify(const Unverified& response);
  void verify(const Unverified& response, Subscriber& subscriber);
  void on_fetched(GroupId group, std::uint64_t number, const Client::Call& call,
                  const Response& response);
  std::uint64_t local_epoch() const { return state_.run >> 32; }

  OrderState& state_;
  LocalLog& log_;
  std::map<std::uint64_t, Subscriber*> all_;
  std::map<GroupId, Client> clients_;
  std::vector<Unverified> unverified_;              // at most one per subscriber and group
  std::map<std::string, std::uint64_t> committed_;  // see on_commit()
  std::uint64_t last_number_ = 0;                   // of subscribers and fetches
};

class Subscriber final : public Consumer {
 public:
  // The member's own subscriber starts with the first batch that it receives from each group. All
  // others ask the leader for their start if the member does not know the group's head yet.
  enum class Role : std::uint8_t { client, member };
  Subscriber(Subscribers& owner, Subscription subscription, Role role);
  ~Subscriber() override;
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;

  const Delivery* next() override;
  const Delivery* next_local() override;
  std::uint64_t local_read() override;
  Cursor cursor() const override;
  void append_cursor(std::string& out) const override;
  bool cursor_is_id() const override;
  std::uint64_t lag() const override;
  std::size_t fetched_bytes() const override;

 private:
  friend class Subscribers;
  // A named consumer without a requested start must know whether it is new before it registers.
  enum class Name : std::uint8_t {
    unasked,
    absent,   // this group does not store the name
    settled,  // the place has its start
  };
  // The subscriber's place in one group's log.
  struct Place {
    Fetch::Start start = Fetch::Start::after;
    Position position;
    bool located = false;  // `position` is final; otherwise the leader determines it
    Name name = Name::settled;
    std::optional<Delivery> gap = {};  // to deliver next
    ReceivedBatch current = {};
    Reader entries{Bytes()};  // those of `current` that follow `position`
    std::deque<ReceivedBatch> fetched = {};
    std::size_t response_bytes = 0;  // of the last fetch, whose batches share it
    std::uint64_t fetch = 0;         // the number of the fetch in progress, or 0
    std::uint64_t reverts = 0;       // Group::reverts that a gap has reported
    Instant fetch_at{};              // the earliest time of the next fetch
  };

  void fill_cursor(auto& cursor) const;
  void add_places(bool at_start);
  bool prepare(GroupId id, Place& place);
  void settle_name(GroupId id, Place& place);
  std::optional<TopicList> awaited_list() const;
  void start_fetch(GroupId id, Place& place);
  void apply_fetched(GroupId id, Place& place, const Fetched& fetched,
                     std::deque<ReceivedBatch> batches);
  void set_gap(GroupId id, Place& place, Position after, Position end, std::uint64_t missed);
  bool may_read(const Place& place, const BatchEntry& entry);
  const Delivery* read_place(GroupId id, Place& place);
  const Delivery* read_local();
  const Delivery* read_any();
  const Delivery* void_expired();
  const Delivery* skip_unknown_group();
  bool matches(std::string_view topic) const {
    return subscription_.topic.empty() || topic == subscription_.topic;
  }
  bool waits_for(GroupId id) const;
  bool has_progress() const;

  Subscribers& owner_;
  OrderState& state_;
  const Subscription subscription_;
  const Role role_;
  const std::uint64_t number_;
  const Instant started_at_;
  const Now created_ = state_.now;

  std::map<GroupId, Place> places_;
  std::map<GroupId, Place>::node_type forgotten_;  // holds the data of the last delivery
  std::size_t groups_seen_ = 0;
  Cursor unknown_;  // the starting positions in groups whose leader the member has not heard
  bool skips_unknown_ = false;
  std::uint64_t local_index_ = 0;
  bool local_in_cursor_ = false;
  bool awaits_earlier_ = false;  // needs a gap if its topic turns out to be one of EarlierTopics
  bool local_lost_ = false;      // the cursor has no position in this run's local log
  LocalEventPtr local_event_;    // holds the data of the last delivery
  // The tentative events that this consumer has received and not yet seen resolved, without their
  // payloads, by run and timestamp. Each expires at its Instant.
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::pair<Instant, LocalEventPtr>> unresolved_;
  Instant void_at_ = Instant::max();  // none of them expires earlier

  Delivery delivery_;
  bool postponed_ = false;  // the host has refused the next entry
  bool moved_ = false;      // the cursor has changed since the last delivery
  Instant progress_at_{};
  // Set while next() has nothing: the value of OrderState::arrivals, and when to try again anyway.
  std::optional<std::uint64_t> idle_since_;
  Instant wake_at_ = Instant::max();
};

}  // namespace starling::order
