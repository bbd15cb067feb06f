// A workload of ordered events that runs alongside the faults, and its checks.
//
// Each starling process runs the shipped order::Ordering. The seed selects two or three sequencers
// for each of one or two topic lists, a shared journal or file journals, the retention and the kind
// of token. Publishers use all orders, in bursts and with retries. The workload adds its own
// faults: wrong and jumping clocks, and journals that are slow, fail, fill up or are restored.
//
// It checks the rules of order_checker.h. After the faults, each list must have exactly one leader,
// and new events must reach every member and consumer without a gap. Create it before any node
// starts. Owned by a campaign; single-threaded. The world must not run after it is destroyed.
#pragma once

#include "sim/workloads/memory_journal.h"
#include "sim/workloads/order_consumer.h"

namespace starling::sim {

class OrderWorkload {
 public:
  OrderWorkload(World& world, Random random);
  ~OrderWorkload();
  OrderWorkload(const OrderWorkload&) = delete;
  OrderWorkload& operator=(const OrderWorkload&) = delete;

  // Describes the seed's choices, such as "shared journal, 2 lists".
  std::string describe() const;
  // Schedules publications and faults at random times within the next `length`.
  void schedule_for(Duration length);
  // Publishes further events, checks the whole run, and stops the workload. Call once, after the
  // cluster has converged.
  void expect_all();

 private:
  struct Member;
  struct Group;
  struct Outcomes;
  struct Request {
    Order order = Order::total;
    std::string topic, payload, client_id = {};
    bool fallback = false, optimistic = false;
    int retries = 0;
    std::optional<bool> succeeded = {};
  };

  // Returns nullptr for a Serf peer or a stopped node.
  Member* member_of(NodeId node);
  void start_member(NodeId node);
  // Returns a member that can run now, or nullptr if the chosen one cannot.
  Member* pick_member();
  Duration pick_clock_error();
  void tick();
  void publish_burst();
  std::size_t publish(Member& member, Request request);
  void on_outcome(std::size_t call, const order::Outcome& outcome);
  void inject_journal_fault(Instant end);
  bool wait_until(const std::function<bool()>& holds);
  bool expect_leaders();
  bool expect_sequenced(const std::string& topic);
  void fail(Rule rule, const std::string& text);

  World& world_;
  Random random_;
  std::vector<NodeId> starlings_;
  order::OrderOptions options_;
  bool shared_, wrong_clocks_, restores_;
  bool faults_ = true, stopped_ = false;
  OrderChecker checker_;
  std::vector<Request> requests_;  // by call
  std::shared_ptr<Outcomes> outcomes_;
  std::vector<Group> groups_;
  std::vector<std::unique_ptr<Member>> members_;  // by node
  std::deque<OrderConsumer> consumers_;
};

}  // namespace starling::sim
