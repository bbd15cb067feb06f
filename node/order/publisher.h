// Publisher: sends this member's ordered events, and the commits of its durable consumers.
//
// It broadcasts FIFO, causal and time order events itself. It submits a total order event to the
// group that owns its topic, and retries until the timeout. The event's run and number let any
// leader of the group recognize a retry. Sans-I/O and single-threaded.
#pragma once

#include "node/order/client.h"
#include "node/order/holdback_queue.h"
#include "node/order/topic_history.h"

namespace starling::order {

class Publisher {
 public:
  // Both references must outlive this object.
  Publisher(OrderState& state, HoldbackQueue& holdback) : state_(state), holdback_(holdback) {}

  // See the functions of Ordering with the same names.
  std::expected<void, std::string> publish(Publication publication,
                                           std::shared_ptr<OutcomeListener> listener,
                                           std::uint64_t tag);
  std::expected<void, std::string> commit(std::string_view name,
                                          const std::optional<Cursor>& cursor,
                                          std::shared_ptr<OutcomeListener> listener,
                                          std::uint64_t tag);
  void on_broadcast_done(const events::Done& done);

  // Changes OrderState::run.
  void begin_run();
  TopicsResponse topics_for(const TopicsRequest& request) const;

  void on_frame(const ReplyTo& from, const Frame& frame);
  Instant poll();
  // The number of submissions and commits without an outcome.
  std::size_t size() const;

 private:
  std::string check(const Publication& publication) const;
  void broadcast(Stamp stamp, commands::UserEvent event, OrderState::Broadcast pending);
  void broadcast_copy(StampKind kind, const Client::Call& call, OrderState::Broadcast pending);
  std::vector<GroupId> groups_with(std::string_view name) const;
  void add_call(std::optional<GroupId> group, std::uint64_t number, Client::Call call);
  std::uint64_t next_number();
  // Gives a call that has had no effect the next number, and returns that.
  std::uint64_t renumber(Client::Call& call);
  void submit_again(GroupId group, Client::Call call);
  Instant route_waiting();
  bool await_owner(GroupId group, std::uint64_t number, Client::Call& call,
                   const Response* response);
  void on_end(GroupId group, Client::Call& call, const Response* response);
  std::string error_of(GroupId group, const Client::Call& call, const Response* response) const;

  OrderState& state_;
  HoldbackQueue& holdback_;
  std::uint64_t last_number_ = 0;  // of calls
  Instant numbered_at_{};
  std::uint64_t last_fifo_number_ = 0;  // Stamp::number
  std::map<GroupId, Client> clients_;
  // Calls that have no client yet. While there are some, later calls also pass through here, so
  // that each client gets its calls in order.
  struct Waiting {
    std::optional<GroupId> group;  // nullopt: the owner of the event's topic
    std::uint64_t number = 0;
    Client::Call call;
    // The reserved prefix for which a group has refused the event, if `retry_at` is set.
    std::pair<std::string, GroupId> refusal = {};
    Instant retry_at = Instant::max();  // that group is asked again, in case of a release
  };
  std::vector<Waiting> waiting_;
  Buffer stamp_;
  TopicHistory history_;
};

}  // namespace starling::order
