// A workload of ordered events that runs alongside the faults, and its checks.
//
// Each starling node has ordered events. The seed selects two or three sequencers
// for each of one or two topic lists, a shared journal or file journals, and the retention.
// Publishers use all orders, in bursts and with retries. The workload adds its own
// faults: wrong and jumping clocks, and journals that are slow, fail, fill up or are restored.
//
// It checks the rules of order_checker.h. After the faults, each list must have exactly one leader,
// and new events must reach every member and consumer without a gap. Create it before any node
// starts. Owned by a campaign; single-threaded. The world must not run after it is destroyed.
#pragma once

#include "sim/workloads/memory_journal.h"
#include "sim/workloads/order_consumer.h"

namespace starling::sim {

class OrderWorkload final : private Client {
 public:
  struct Options {
    std::size_t candidates = SIZE_MAX;  // the sequencers are among the first nodes
    bool wrong_clocks = false;
    bool steps_clocks = wrong_clocks;  // the workload itself makes them wrong
    std::string signing_key = {};
  };
  OrderWorkload(World& world, Random random, Options options);
  ~OrderWorkload() override;  // stops all nodes, because they refer to its journals

  // Describes the seed's choices, such as "shared journal, 2 lists".
  std::string describe() const;
  // Schedules publications and faults at random times within the next `length`. `share` scales
  // their number.
  void schedule_for(Duration length, double share = 1);
  // Waits for the last events, publishes further ones, checks the whole run, and stops the
  // workload. Call once, after the cluster has converged.
  void expect_all();
  // The end of the latest fault of a journal, which may be in the future.
  Instant journal_faults_until() const { return journal_faults_until_; }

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
  void configure(NodeId node, NodeSetup& setup) override;
  void on_start(NodeId node, NodeHost& host) override;
  void on_exit(NodeId node, Exit) override;
  Member& any_member();
  // Returns a member that can run now, or nullptr if the chosen one cannot.
  Member* pick_member();
  Duration pick_clock_error();
  bool has_faults() const { return world_.now() < faults_until_; }
  void tick();
  void publish_burst();
  std::size_t publish(Member& member, Request request);
  void on_outcome(std::size_t call, const order::Outcome& outcome);
  void inject_journal_fault(Instant end);
  bool wait_until(const std::function<bool()>& holds);
  bool expect_leaders();
  bool expect_caught_up();
  bool expect_sequenced(const std::string& topic);
  void fail(Rule rule, const std::string& text);

  const Options options_;
  Random random_;
  std::vector<NodeId> starlings_;
  std::size_t journal_retention_bytes_ = order::OrderOptions().journal_retention_bytes;
  int retention_bytes_ = node::Options().order_retention;
  bool shared_, restores_;
  Instant journal_faults_until_ = Instant::min();
  Instant faults_until_{};
  bool stopped_ = false;
  OrderChecker checker_;
  std::vector<Request> requests_;  // by call
  std::shared_ptr<Outcomes> outcomes_;
  std::vector<Group> groups_;
  std::vector<std::unique_ptr<Member>> members_;  // by node
  std::deque<OrderConsumer> consumers_;
};

}  // namespace starling::sim
